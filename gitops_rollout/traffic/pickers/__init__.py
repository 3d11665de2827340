"""Endpoint pickers, which choose the pod for each request to an InferencePool.

A picker serves exactly one pool, so each revision needs its own. `template.py` reads the user's picker from
the source, `render.py` copies it for one pool, and `lint.py` finds settings that cannot work.
"""
