"""Decide what one document of the source is, without looking at any other. No I/O.

Start with `classify_document` in `classification`. `misspelt_kinds` recognises a typo in a kind that we read,
`encryption` decides whether a Secret can be published, `cluster_scoped_kinds` lists the kinds without a
namespace, and `scale_targets` finds the workloads that an autoscaler names. `object_names` has each kind's
rule for names.
"""
