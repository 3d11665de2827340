"""The probe: a built-in check that sends the same few requests to stable and candidate before any traffic.

It is an external check that the service reports itself, so the planner sees only its verdict. Start with
`judge` and `examination`, which test that the candidate serves requests and then compare its answers.

- Running: `prober` runs probes beside the passes, `pod_calls` runs one, and `client` sends its requests.
  These three do the I/O. `targets` chooses the two pods, `tls` verifies them, and `conversation` puts one
  request to both, in their `dialect`. `rate_limit` decides how long to wait, and `stages` names the progress.
- One response: `replies`, `grading` and `vectors` interpret it, and `markup` finds unparsed tokens in it.
- Answers: `reading` compares those to the built-in `questions`, and `form_comparison` their `form`.
  `vector_comparison` does so for embedders and rerankers, and `client_defaults` for a request without
  options.
- Requests as applications send them: `scored_answers` collects the answers to the `scored_prompts`.
  `changed_answers` judges them by their `distance`, and by any input that the model ignores. `sampling` must
  still vary. `promises` compares the `trials` of streams, stop sequences, long conversations and options.
- Further tests: `client_ports` tries the ports that clients call, `context_length` looks for cut prompts, and
  `full_context` does so near the reported context. `extra_models` tests the models that stable has not
  loaded. `load_requests` is the load test, and `load_answers` judges its answers.
- Limits: `circumstances` decides how far a run may go. `engines` and `logprobs_risk` avoid requests that
  could crash an engine. `left_out` names the tests that did not run or could not fire.
- Without a spare GPU: `recording` keeps stable's answers before it stops.
- Outside a rollout: `standalone` probes servers by their URLs. `remedies` has the advice for both uses.
"""
