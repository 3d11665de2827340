"""Find the edits of other objects that belong to a workload's new revision. Nothing here does I/O.

Such an edit suits the new pods, and would cut off those of another revision. Start with `finder`. `pods`
describes both revisions.

Four modules each know one family of objects: `services` (Services and InferencePools), `policies` (network
policies), `meshes` (Istio and Linkerd) and `keys` (Secrets and ConfigMaps). `limits` keeps an autoscaler's
range for a revision with other pods. `forecast` predicts the deferred edits from two commits, and `messages`
describes them.
"""
