"""Start `init` from the folders and charts that Flux or Argo CD deploys.

Start reading at `takeover`. It gets the sync objects' folders and objects from `source.survey`, lets
`selection` and `separation` part the servers from other applications, and `charts` declare the releases.

`overlays` reproduces a sync object's changes in a kustomize overlay. `deployed` narrows the survey of the
repository to the deployed folders. `dependants` edits the objects that wait for an old owner.
"""
