"""Endpoint pickers, which choose the pod for each request to an InferencePool.

A picker serves exactly one pool, so each revision needs its own. Start with `template`, which reads the
user's picker from the source. `render` copies it for one pool, which `pool_argument` names in its arguments.
`identity` keeps an equivalent edit from starting a new picker, and `lint` finds settings that cannot work.
"""
