"""Warn about policies that are valid but would not do what their author expects. No I/O.

Start with `lint_workload` in `policy`. `steps` predicts which steps a rollout skips, `checks` finds checks
that cannot take effect, and `queries` finds checks that can never fail. `fields` has the rules for all other
fields, and `documents` those for the text outside `spec`. The subpackage `manifests` warns about any document
of the source, such as one that was written for Flux or Argo CD.

- Lost requests: `readiness` warns of pods that are Ready while they load, and `graceful_stop` of pods that
  cut requests when they stop. `timeouts` finds timeouts that do not apply.
- Two revisions at once: `side_by_side` finds obstacles in the pods, and `second_graph` in other objects.
  `capacity` finds limits that cannot work as written, and `pairing` prefill and decode that cross revisions.
- Hand-written policies: `unsafe_defaults` finds protections that `init` would have written.
"""
