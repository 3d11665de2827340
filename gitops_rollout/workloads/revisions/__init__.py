"""Revisions of a workload: their identity, their history and their stored form.

A revision is one immutable version of the fields of a spec that shape pods. Start with `record`, which
defines `Revision` and converts it to and from a ControllerRevision. `identity` derives its digest and id from
its content. `history` finds, numbers and prunes the revisions of one workload (`History`), and chooses the
labels that identify them on pods, to which `release_groups` adds one. `config_maps` makes the content of
ConfigMaps part of a revision. `legacy` reads the history that an older Kthena wrote, and `describe` formats
revisions for users. `workload_objects` tells a published workload from other objects of its kind.
`changed_fields` compares changes across workloads, and `spellings` recognises a respelt value. No I/O.
"""
