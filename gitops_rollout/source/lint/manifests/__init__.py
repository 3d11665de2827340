"""Warn about the parts of a manifest that gitops-rollout does not honour.

`placeholders` and `sync_objects` report reliance on Flux, Argo CD or Helm. `unmanaged` names policies without
effect. `document` runs these with its checks of annotations, and their results are cached with the document.
`autoscalers` compares documents, and `tool_files` reads hidden files.

`sync_fields` says which fields of a Flux or Argo CD object are carried over, and which hold a hand-over.
`ignore_rules` reads the fields that it ignores.
"""
