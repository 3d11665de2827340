"""Revision-aware request routers, which keep each request on workers of compatible revisions.

A router gets its routing policy through a management API (docs/experimental/router-api.md). `client` sends
the policies during
a rollout, `reference` is a router that implements the API, and `conformance` tests any router against it.
"""
