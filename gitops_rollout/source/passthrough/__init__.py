"""Compare pass-through objects, and decide which removed ones a workload still needs.

Pass-through objects are the ConfigMaps, Services and other manifests beside the workloads. They are published
without a gate, but one that was removed from the source stays published while a workload needs it.

Start with `Dependencies` in `dependencies`. It searches the references that `references` extracts from
objects and `workload_needs` from revisions. `normalization` makes equivalent spellings equal,
`deletion_confirmations` resolves the `confirmDeletion` setting, and `display_names` formats names. These
modules do no I/O.

The rest finds out how a rollout and the other objects affect each other:

- Selectors: `selectors` and `stale_selectors` find the objects that would lose their pods. `pod_selectors`
  reads the selectors of policies and monitors, and `istio_subsets` those of DestinationRules.
  `followed_services` finds the Services whose selectors a rollout rewrites.
- Requests: `ways_in` finds how they reach a workload, and `addresses` where a Service is mentioned.
  `bypasses` warns of those that avoid the generated route.
- Replaced objects: `reference_index` finds the references to one, and `deployment_names` those to a renamed
  Deployment. `attachments` keeps a gateway's policies in force.
- Deferred edits: `edits` finds the edits that must wait for a new revision.
- Hand-over from Flux or Argo CD: `sync_review` reviews the old owners, and `post_build` carries Flux's
  variables over.

`sops_secrets` reads which Secrets a SopsSecret produces, also if their names are encrypted.
"""
