"""Building blocks shared by the network clients.

`http.send_request` sends one request with a deadline and a size limit. `retry_after` parses Retry-After and
tracks pauses per server. `secrets` reads secrets from files or environment variables, and `tracing` exports
OpenTelemetry spans. `connector` is for short-lived aiohttp sessions, and `pod_proxy` describes the way to
pods through the API server. `progress` lets long work report its current activity.
`tls` has the rules for verifying certificates.
"""
