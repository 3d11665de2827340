"""Predict where a scheduler would place pods, from the objects of a cluster. No I/O.

Start with `forecast`, which tells whether the room that stable frees would reach its successors.
`replacement` lists the pods that stop and start, `rivals` finds other pending pods, and `placement` places
them all. The limits come from `nodes`, `node_autoscalers` and the queues in `volcano`.

`free_gpus` tells whether further pods fit without stopping any.

`causes` explains why a pod is pending now, and `shortages` classifies the scheduler's message.
"""
