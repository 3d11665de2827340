"""The participants of a simulation and their actions.

Start at `Actors` in `actions`, which lists all actions and picks the next one. `service` runs the production
planner and publisher, one push per step, and `observer` gives it cluster facts. `users` merges, reverts and
edits on the output branch, and `review` decides whether a careful user would merge a gate. `accidents` and
`pod_faults` inject events that no user causes.

`disruptions` are faults that last for hours, and `mishaps` are users' mistakes. `git_outage` runs the time
without Git. `scalers` simulates autoscalers and Dynamo planners. `surroundings` answers the questions of the
safety rules.
"""
