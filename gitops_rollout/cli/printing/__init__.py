"""Terminal output that several commands share.

`console` has the basics (JSON, the spinner, impacts and problems) and must stay quick to import. `layout`
fits text to the output. `overview` prints a line per workload and `details` one workload in full; `status`
and `rollouts` compose them for `status` and for a pass. `tables` prints other commands' tables, and
`each_pipeline` combines the output of one command for several pipelines. `history` prints revisions and
events.
"""
