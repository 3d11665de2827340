"""Keep a gateway's policies, such as authentication, in force on the generated routes and pools.

`successors` pairs each object that is replaced with the generated one. `gaps` finds the references that reach
the first but not the second, and `extension` closes a gap by adding a target to the published policy.
`findings` reports the gaps that remain, and `live_kinds` tells which kinds of a cluster can have one.

`objectives` covers the one kind that can be neither extended nor copied, and so has to move.

`acceptance` reads from a policy's status whether its gateway applies it. `mentions` finds a replaced name in
fields of unknown meaning.
"""
