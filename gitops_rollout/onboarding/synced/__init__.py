"""Start `init` from the folders and charts that Flux or Argo CD deploys.

Start reading at `takeover`. It gets the sync objects' folders from `targets` and their objects from `builds`,
lets `selection` and `separation` part the servers from other applications, and `charts` declare the releases.

`chart_renderer` follows the Applications that a local chart renders.

`overlays` reproduces a sync object's changes in a kustomize overlay. `deployed` narrows the survey of the
repository to the deployed folders. `dependants` edits the objects that wait for an old owner.

For `diff`, `sites` builds the targets and `changed_releases` renders their releases. `release_values` reads
one that cannot be rendered, and `unread_files` names the files that nothing has read. `findings` keeps those
gaps in which `server_signs` suspects a model server.
"""
