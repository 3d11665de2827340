"""The read-only web dashboard and its JSON API.

Start at `Dashboard` in `routes`. Passes write a `Row` (`rows`) per workload to the in-memory `StatusBoard`
(`status_board`), and `event_stream` tells open pages to refresh. Two modules do I/O for viewers:
`rollout_detail` reads the history of one rollout from the output branch, and `live_data` reads pods and check
series through a `background_cache`. `overview`, `rollout_page`, `check_chart` and `timeline_chart` arrange
that data for the Jinja templates in templates/, which `pages` renders. `openapi` describes the API.

`packed_report` keeps reports small in memory. `wording` has the phrases shared with the notifications.
"""
