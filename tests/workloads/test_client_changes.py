"""The flags of an engine predict what clients will notice."""

import pytest

from gitops_rollout.workloads.changes.client_changes import predict_client_changes

VLLM = "vllm serve org/a"
TOOLS = f"{VLLM} --enable-auto-tool-choice --tool-call-parser hermes"


DYNAMO = "python -m dynamo.vllm --model org/a"
LLAMA = "llama-server -m a"
SGLANG = "python -m sglang.launch_server --model-path"


def spec(line, *variables, **fields):
    container = {
        "image": "engine",
        "command": ["sh", "-c", line],
        "env": [{"name": "NAME", "value": "org/a"}, *({"name": name, "value": "x"} for name in variables)],
        **fields,
    }
    return {"spec": {"containers": [container]}}


@pytest.mark.parametrize(
    ("old", "new", "predicted"),
    [
        (VLLM, "vllm serve org/b", "model org/a will fail; clients must ask for org/b"),
        (VLLM, f"{VLLM} \\\n --served_model_name='chat' 2>&1 | tee log", "must ask for chat"),
        (f"{VLLM} --served-model-name a b", f"{VLLM} --served-model-name a", "model b will fail"),
        ("python -m sglang.launch_server --model-path $(NAME)", "vllm serve org/b", "model org/a"),
        (f"{VLLM} --lora-modules sql=/a law=/b", f"{VLLM} --lora-modules law=/b", "adapter sql will"),
        (f"{VLLM} --max-model-len 32K", f"{VLLM} --max-model-len=8k", "from 32768 to 8000"),
        (VLLM, f"{VLLM} --max-model-len 4096", "limited to 4096"),
        ("llama-server -m a -c 8192", "llama-server -m a --ctx-size 2048", "from 8192 to 2048"),
        (f"{LLAMA} -c 8192", f"{LLAMA} -c 8192 -np 4", "from 8192 to 2048"),
        ("python -m dynamo.sglang --model-path a", "python -m dynamo.sglang --model-path b", "ask for b"),
        (LLAMA, f"{LLAMA} -rea off", "without reasoning"),
        (f"{DYNAMO} --dyn-tool-call-parser a", DYNAMO, "no longer calls tools"),
        (VLLM, f"{VLLM} --reasoning-parser qwen3", "may have reasoning"),
        (f"{VLLM} --reasoning-parser qwen3", VLLM, "lose their reasoning field"),
        (
            VLLM,
            f"""{VLLM} --default-chat-template-kwargs '{{"enable_thinking": false}}'""",
            "without reasoning",
        ),
        ("llama-server -m a", "llama-server -m a --reasoning-budget 0", "without reasoning"),
        (TOOLS, f"{VLLM} # --enable-auto-tool-choice", "no longer calls tools"),
    ],
)
def test_change_is_predicted(old, new, predicted):
    (change,) = predict_client_changes(spec(old), spec(new))
    assert predicted in change.description


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (VLLM, "vllm serve ${NAME}"),
        (VLLM, "vllm serve org/b --served-model-name org/a other"),
        (VLLM, "vllm serve $FROM_A_SECRET"),
        (VLLM, TOOLS),
        (f"{VLLM} --served-model-name a \\ --port 1", f"{VLLM} --served-model-name a"),
        (TOOLS, TOOLS.replace("hermes", "wrong")),
        (TOOLS, f"{VLLM} --config /etc/engine.yaml"),
        (TOOLS, f"{VLLM} $MORE"),
        (f"{VLLM} --max-model-len 4096", f"{VLLM} --max-model-len 8192"),
        (f"{VLLM} --lora-modules sql=/a", f"""{VLLM} --lora-modules '{{"name": "sql", "path": "/a"}}'"""),
        ("llama-server --model a", "llama-server --model b"),
        (f"{LLAMA} -c 8192 -np 4", f"{LLAMA} -c 4096 -np 1"),
        (f"{LLAMA} -c 8192", f"{LLAMA} -c 8192 -np 4 -kvu"),
        (f"{LLAMA} --reasoning off", f"{LLAMA} -rea off"),
        (f"{SGLANG} org/a", f"{SGLANG} org/b"),
        (TOOLS, TOOLS.replace("-tool-choice", "")),
        (f"{VLLM} --max-model-len $LENGTH", f"{VLLM} --max-model-len 4096"),
        (
            f"""{VLLM} --default-chat-template-kwargs '{{"enable_thinking": false}}'""",
            f"{VLLM} --default-chat-template-kwargs.enable_thinking=false",
        ),
        (
            "trtllm-serve serve org/a --max_seq_len 8192 --tool_parser a",
            "trtllm-serve serve org/a --max_seq_len 4096 --extra_llm_api_options more.yaml",
        ),
    ],
)
def test_harmless_or_hidden_change_is_not_predicted(old, new):
    assert predict_client_changes(spec(old), spec(new)) == ()


@pytest.mark.parametrize(
    ("line", "flag", "variable"),
    [
        (DYNAMO, "--dyn-tool-call-parser a", "DYN_TOOL_CALL_PARSER"),
        (DYNAMO, "--dyn-reasoning-parser a", "DYN_REASONING_PARSER"),
        (LLAMA, "--reasoning-format none", "LLAMA_ARG_THINK"),
        (LLAMA, "--reasoning off", "LLAMA_ARG_REASONING"),
    ],
)
def test_flag_that_moves_into_a_variable_predicts_nothing(line, flag, variable):
    old = spec(f"{line} {flag}")
    assert predict_client_changes(old, spec(line)) != ()
    assert predict_client_changes(old, spec(line, variable)) == ()
    assert predict_client_changes(old, spec(line, envFrom=[{"configMapRef": {"name": "engine"}}])) == ()
