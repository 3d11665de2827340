"""The read-only web dashboard and its JSON API.

Start at `Dashboard` in `routes`. Passes write a `Row` (`rows`) per workload to the in-memory `StatusBoard`
(`status_board`). Two modules do I/O for viewers: `rollout_detail` reads the history of one rollout from the
output branch, and `live_data` reads pods, series and approvers through a cache. `overview` and `rollout_page`
arrange that data for the Jinja templates in templates/, which `pages` renders.

`notices` has the problems that belong to no row, and `freshness` tells an open page whether it is current.
`packed_report` keeps reports small in memory. `wording` has the phrases shared with the notifications.
"""
