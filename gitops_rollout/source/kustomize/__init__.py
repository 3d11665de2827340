"""Build the kustomize folders of a source without network access or external plugins.

Start with `Kustomizations` in `folders`, which reads them from Git. `roots` selects the folders to build, and
`independence` checks that the parts of a large one can be built apart. `inputs` collects the files that a
build reads, and `runner` runs the binary on a temporary copy of them. `kustomization_file` parses and checks
one kustomization.

kustomize does not update references to renamed objects in custom kinds. `references` finds those, `renames`
updates them, and `dangling` reports the rest. `unlisted` reports whatever no kustomization lists, and
`dropped` finds the folders that one used to list.

`post_build` applies Flux's variables to a build. `missed_images` warns of an entry of `images` that does not
reach a graph.
"""
