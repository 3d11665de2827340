"""Rebuild a lost rollout file from the objects that still run. Start with `plan`.

Nothing here does I/O. Each part is rendered and compared with its live object before it is accepted.
"""
