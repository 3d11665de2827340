"""Sound but different answers ask for a merge, and never fail a candidate or harm stable."""

import re
from itertools import chain, repeat

import pytest

from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.checks.probe import client
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.logprobs_risk import find_logprobs_risk
from gitops_rollout.checks.probe.scored_prompts import PROMPTS
from gitops_rollout.output.gates.text.external_checks_section import describe_external_check
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.workloads.changes.model_weights import list_weights
from tests.checks.probe.support import MARKS, probe_ports
from tests.reconcile.support.single_replica import DOWNTIME, open_owner, tag_of
from tests.servers import templated
from tests.servers.engine import PORT, Engine, serve_engine
from tests.servers.templated import Chat, refuse

COMPARING = Probe(compare_answers=True)
POLICY = {"probe": {"compareAnswers": True}, "steps": ["100%"]}


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)


@pytest.fixture
def owner(tmp_path, monkeypatch):
    with open_owner(tmp_path, monkeypatch) as world:
        yield world


def run(stable, candidate, probe=COMPARING):
    with serve_engine(stable) as old, serve_engine(candidate) as new:
        result = probe_ports((old, new), probe)
    assert result.answer is Answer.YES, result
    return result


@pytest.mark.slow
@pytest.mark.parametrize(
    ("again", "new", "is_changed"), [(0.8, 0.77, False), (0.8, 0.7, True), (0.72, 0.7, False)]
)
def test_stable_against_itself_can_only_raise_the_limit(again, new, is_changed):
    stable = Engine(confidence=chain([0.8] * len(PROMPTS), repeat(again)).__next__)
    result = run(stable, Engine(confidence=lambda: new, deltas=({"content": "ask `@all` at https://x"},)))
    assert result.answers_changed is is_changed
    assert not any(mark in str(result.samples) for mark in ("`", "@", "://"))


def test_repair_of_a_garbled_stable_needs_no_merge():
    repaired = Engine(confidence=lambda: 0.6, deltas=({"content": "Paris, 12"},))
    assert not run(Engine(**MARKS), repaired).answers_changed


@pytest.mark.parametrize(("probe", "sent"), [(COMPARING, 1), (Probe(), 0)])
def test_stable_is_spared_a_request_that_the_candidate_fails(probe, sent):
    engines = Engine(), Engine(confidence=None)
    assert ("by text, without log-probabilities" in run(*engines, probe).description) == bool(sent)
    assert [str(engine.received).count("'logprobs'") for engine in engines] == [0, sent]


def spec(command, **variables):
    env = [{"name": name, "value": value} for name, value in variables.items()]
    return {"containers": [{"command": ["sh", "-c", command], "env": env}]}


@pytest.mark.parametrize(
    ("candidate", "is_risky"),
    [
        (spec("vllm serve acme/draft-writer"), False),
        (spec("python -m sglang.launch_server --model-path a"), False),
        (spec("vllm serve a --speculative_config={}"), True),
        (spec("vllm serve a -sc '{}'"), True),
        (spec("vllm serve a -sc.method=ngram"), True),
        (spec("llama-server --models-preset a.ini"), True),
        (spec("vllm serve --config a.yaml"), True),
        (spec("llama-server -m a.gguf -md b.gguf"), True),
        (spec("llama-server", LLAMA_ARG_MODEL_DRAFT="b.gguf"), True),
        (spec("trtllm-serve a"), True),
        (spec("python -m dynamo.sglang"), True),
    ],
)
def test_risk_is_read_from_the_spec(candidate, is_risky):
    assert bool(find_logprobs_risk(spec("vllm serve a"), candidate)) is is_risky


@pytest.mark.parametrize(
    ("command", "names_weights"),
    [
        ("vllm serve {}", True),
        ("llama-server -m {}.gguf", True),
        ("ollama serve & ollama pull chat:{}", True),
        ("vllm serve chat --kv-cache-dtype {0} --chat-template {0}", False),
    ],
)
def test_only_other_weights_are_another_model(command, names_weights):
    assert (
        list_weights(spec(command.format("a"))) != list_weights(spec(command.format("b")))
    ) is names_weights


@pytest.mark.slow
@pytest.mark.parametrize(
    ("policy", "change", "merges"),
    [
        ({"gate": "Automatic"}, {}, 1),
        ({"gate": "Once"}, {}, 2),
        ({"gate": "Merge", "proof": "Manual"}, {}, 2),
        ({"gate": "Automatic"}, {"flags": ("--quantization", "fp8")}, 1),
    ],
)
def test_changed_answers_wait_for_a_merge(owner, policy, change, merges):
    owner.adopt(**POLICY, **policy)
    while owner.gates():
        owner.merge()
        owner.wait(2)
    owner.write("changed", **change)
    owner.turn()
    owner.run_until(lambda: owner.gates() and "distance 0.200, limit 0.050" in owner.gate_text())
    assert 'stable: "one two"; candidate: "one two" (distance 0.20)' in owner.gate_text()
    assert ([doubt.code for doubt in owner.turn().doubts], owner.answered) == (["ANSWERS_CHANGED"], {"old"})
    owner.run_until(lambda: owner.served == "changed")
    assert owner.merges == merges


@pytest.mark.slow
@pytest.mark.parametrize(
    ("gate", "change", "merges"),
    [
        ("Once", {"flags": ("--quantization", "fp8")}, 1),
        ("Automatic", {"model": "large"}, 1),
        ("Automatic", {"flags": ("--speculative-config", "{}")}, 0),
    ],
)
def test_approved_model_or_skipped_comparison_adds_no_merge(owner, gate, change, merges):
    owner.adopt(**POLICY, gate=gate)
    owner.write("changed", **change)
    owner.run_until(lambda: owner.served == "changed")
    assert owner.merges == merges


@pytest.mark.slow
@pytest.mark.parametrize("policy", [{"strategy": "Recreate", "renames": None}, {"capacity": DOWNTIME}])
@pytest.mark.parametrize("aborts", [False, True])
def test_after_a_downtime_changed_answers_serve_but_need_a_merge_to_become_stable(owner, policy, aborts):
    owner.adopt(**POLICY, **policy, gate="Automatic")
    owner.write("changed")
    owner.run_until(lambda: owner.served == "changed", merging=False)
    owner.run_until(owner.gates, merging=False)
    report = owner.turn(seconds=86400)
    assert (report.gate.step, [doubt.code for doubt in report.doubts]) == ("complete", ["ANSWERS_CHANGED"])
    assert "answers differ from stable's" in owner.gate_text()
    assert "(distance 0.20)" in owner.gate_text()
    if aborts:
        owner.turn(Command.ABORT)
    owner.run_until(lambda: status_of(owner.current).reason == ("Aborted" if aborts else "Stable"))
    assert (owner.served, owner.merges) == (("old", 0) if aborts else ("changed", 1))


@pytest.mark.slow
def test_candidate_that_awaits_its_merge_serves_if_stable_goes_down(owner):
    owner.adopt(**POLICY, gate="Automatic")
    (stable,) = owner.running
    owner.write("changed")
    owner.run_until(owner.gates, merging=False)
    owner.running[stable] = owner.now, owner.running[stable][1]
    assert owner.run_until(lambda: owner.served == "changed", merging=False) < 10


@pytest.mark.slow
@pytest.mark.parametrize("shares_cache", [True, False])
def test_revisions_with_one_cache_get_no_long_prompt_in_common(shares_cache):
    engines = Engine(), Engine()
    with serve_engine(engines[0]) as old, serve_engine(engines[1]) as new:
        result = probe_ports((old, new), COMPARING, circumstances=Circumstances(shares_cache=shares_cache))
    stable, candidate = (
        {prompt[:20] for prompt in re.findall(r"'content': (.{2000})", "\n".join(map(str, engine.received)))}
        for engine in engines
    )
    assert (result.answer, "short prompts only" in result.description) == (Answer.YES, shares_cache)
    assert stable
    assert stable.isdisjoint(candidate) == shares_cache


def serve_templated(owner, **engines):
    """Let each pod run the stand-in that is named like its image's tag."""
    owner.serve = lambda pod, address: templated.serve(engines.get(tag_of(pod), Chat()), address, PORT)


@pytest.mark.slow
@pytest.mark.parametrize("policy", [{}, {"capacity": DOWNTIME}], ids=["beside", "downtime"])
def test_texts_are_compared_under_speculation(owner, policy):
    serve_templated(owner, changed=Chat(weights=1))
    owner.adopt(**POLICY, **policy, gate="Automatic")
    owner.write("changed", flags=("--speculative-config", "{}"))
    owner.run_until(lambda: owner.turn().state.inconclusive, merging=False)
    (record,) = owner.turn().state.inconclusive
    assert (record.cause, "by text" in record.reason) == ("ChangedAnswers", True)


@pytest.mark.slow
def test_answers_that_cannot_be_compared_need_a_merge(owner):
    unsteady = Chat(has_logprobs=False, is_steady=False)
    serve_templated(owner, old=unsteady, new=unsteady)
    owner.adopt(**POLICY, gate="Automatic")
    owner.write("new")
    note = "answers not compared for chat: stable's own answers vary too much"
    owner.run_until(lambda: owner.gates() and note in owner.gate_text())
    (check,) = owner.turn().external_checks
    assert (check.verdict.passed, note in describe_external_check(check)) == (True, True)
    assert "chat not compared (stable's own answers vary" in owner.turn().doubts[0].message
    owner.run_until(lambda: owner.served == "new")
    assert owner.merges == 1


@pytest.mark.slow
@pytest.mark.parametrize(("policy", "merges"), [({}, 0), ({"capacity": DOWNTIME}, 1)])
def test_all_models_are_compared_unless_their_record_would_be_too_large(owner, policy, merges):
    models = tuple(f"lora-{number}" for number in range(6))
    owner.serve = lambda _pod, address: serve_engine(Engine(models=models), address, PORT)
    owner.adopt(**POLICY, **policy, gate="Automatic")
    owner.write("new")
    owner.run_until(lambda: owner.served == "new", merging=False)
    owner.run_until(lambda: status_of(owner.current).reason == "Stable")
    assert owner.merges == merges


@pytest.mark.slow
def test_a_good_revision_finishes_although_log_probabilities_have_crashed_it(owner):
    faults = []

    def crash(body):
        faults.extend([None] * 5 * ("logprobs" in body))  # it restarts after some requests
        return bool(faults) and not faults.pop() and refuse(500, "the engine is dead")

    candidate = Chat(intercept=crash)
    serve_templated(owner, new=candidate)
    owner.adopt(**POLICY, gate="Automatic")
    owner.write("new")
    owner.run_until(lambda: owner.served == "new", merging=False)
    assert sum("logprobs" in body for body in candidate.received) == 1
