"""The bodies of the gates that move replicas to the new revision, one module per rollout strategy. Pure.

`ordinals` is for a ModelServing that rolls out by partition. `whole_graph`, `in_place` and `parallel` are for
the Whole, InPlace and Parallel strategies. `checklist` has the "By merging you confirm" list for all of them
but Parallel, which has its own.
"""
