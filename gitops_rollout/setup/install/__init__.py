"""Install the folder that `init --deploy` has written.

`folder` reads and checks it, and runs its scripts and kubectl. `service_config` derives the service's
ConfigMap and Secret from the user's settings. `sync_login` gives Flux or Argo CD a read-only login.
`admin` supplies the installing person's token.
"""
