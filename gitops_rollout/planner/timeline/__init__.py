"""The timeline of a rollout, as shown by the simulator and the dashboard.

`rows` defines `Timeline` and `TimelineRow`, the replicas and traffic of each revision at each moment, and
formats them as text; start there. `svg` draws them as a chart. No I/O.
"""
