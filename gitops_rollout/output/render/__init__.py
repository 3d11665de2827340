"""Render the files of the output branch as bytes. No I/O.

Start with `workload`, which renders a workload's whole folder from its state and a `RenderContext` (in
`context`). It uses `traffic` for routes and pools, and `object_files` for each object's annotations. `root`
renders the pass-through objects and the aggregate kustomizations, `flux` the optional Flux Kustomizations,
and `kustomization` a single kustomization.yaml. `namespace_patches` gives a namespace to pass-through objects
that name none. `diff_text` formats semantic diffs for display.

`services_folder` renders the folder of the Services that follow a rollout. `pins` renders the autoscalers
that hold an object at a step's size.
"""
