"""Generate the folder of `init --deploy`: the service, its sync objects and setup scripts.

Start with `installation`. The manifests come from the project's `deploy/` and `manifests/` folders, which
`shipped` reads from a bundled copy.

- The service: `service` writes its overlay, `pod_settings` its settings, and `secrets_script` the script for
  its Secrets. `plan` tells `install` where each part goes.
- Flux and Argo CD: `sync` builds their objects, and `carried` copies settings from the old ones.
  `destination` finds the cluster that they deploy to. `self_sync` lets them apply the folder itself.
- Other clusters: `remote_access` writes the service's account there, and the script for its kubeconfig.
- Scraping: `monitors` fits the PodMonitors to the pods whose metrics the checks need. `source_objects` adds
  the objects that are not yet in the cluster.
"""
