"""Find the edits of other objects that belong to a workload's new revision. Nothing here does I/O.

Such an edit suits the new pods, and would cut off those of another revision. Start with `finder`. `pods`
describes both revisions, and each other module knows one family of objects.
"""
