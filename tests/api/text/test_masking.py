"""Test that credentials are masked wherever a spec can hold them, and that other values stay readable."""

import json

import pytest

from gitops_rollout.api.impact import FieldChange
from gitops_rollout.api.text.masking import mask_pair, mask_text

S = "Zq7-hunter2"
SHAPE = "aB3" * 12


def mask_value(value):
    """Mask a value that is the same on both sides of a change."""
    return mask_pair(value, value)[0]


def env(name, value=S):
    return {"env": [{"name": name, "value": value}]}


NAMES = [
    "HF_TOKEN",
    "HUGGING_FACE_HUB_TOKEN",
    "HF_TOKEN_READ",
    "API_TOKENS",
    "OPENAI_API_KEY",
    "VLLM_API_KEY",
    "apiKey",
    "APIKEY",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_ACCESS_KEY_ID",
    "PGPASSWORD",
    "DB_PASS",
    "REDIS_PASSWD",
    "CLIENT_SECRET",
    "NGC_KEY",
    "KEY",
    "Authorization",
    "GITHUB_PAT",
    "STORE_CREDENTIALS",
    "DBPASS",
    "OPENAI_KEYS",
    "AUTHORIZATION_HEADER",
    "OBS_SK",
    "AUTH_KEY_PROD",
    "DOCKER_AUTH_CONFIG",
]
SCRIPTS = [
    f"vllm serve m --api-key {S} --port 80",
    f"vllm serve m --api-key first {S} --port 80",
    f"vllm serve m --api-key={S}",
    f"vllm serve m --hf-token \\\n  {S}",
    f"vllm serve m --api-key 'a b {S}'",
    f'vllm serve m --password="a \\" {S}"',
    f'sh -c "vllm serve m --api-key \\"{S}\\""',
    f"sh -c 'export HF_TOKEN={S}; vllm serve m'",
    f"HF_TOKEN={S} vllm serve m",
    f"export HF_TOKEN=${{HF_TOKEN:-{S}}}",
    f'export HF_TOKEN="{S}',
    f"git clone https://bot:{S}@git.example.com/a.git",
    f"git clone https://{S}@git.example.com/a.git",
    f"redis://user:a/{S}@cache:6379",
    f"redis://:{S}@cache:6379",
    f"https://store.example.com/m?sv=1&sig={S}&sp=r",
    f'curl -H "Authorization: Bearer {S}" https://example.com',
    f"curl -H 'X-Api-Key: {S}' https://example.com",
    f"curl -u bot:{S} https://example.com",
    f"aws_secret_access_key = {S}",
    f"x=1,api-key={S},y=2",
    f"store:\n  password: {S}\n",
    f"password: |\n  {S}\n",
    f"api_keys:\n  - first\n  - {S}\nport: 80\n",
    f"login ${{HF_TOKEN:-{S}}}",
    f"app:{S}@tcp(db:3306)/app",
    f"https://api.example.com/v1/models?key={S}",
    f"redis-server --requirepass {S}",
    json.dumps({"store": {"access_token": S}}),
    json.dumps({"api_keys": ["first", S]}),
    json.dumps(json.dumps({"password": S})),
    json.dumps(env("HF_TOKEN")),
    json.dumps(["--api-key", S]),
    f'v1.EnvVar{{Name:"HF_TOKEN", Value:"{S}"}}',
    f"-----BEGIN RSA PRIVATE KEY-----\n{S}\n-----END RSA PRIVATE KEY-----",
]


@pytest.mark.parametrize(
    "value",
    [
        *map(env, NAMES),
        *({"args": ["-c", script]} for script in SCRIPTS),
        *(env("EXTRA", script) for script in SCRIPTS),
        env("HF_TOKEN", f"$(PREFIX){S}"),
        env("AUTH_HEADER", f"Basic {S}"),
        {"command": ["curl", "-u", f"bot:{S}", "https://example.com"]},
        {"args": ["--api-key", S]},
        {"args": ["--api-key", f"-{S}"]},
        {"args": ["--api-key", "first", S]},
        {"args": [f"--password=a b;{S}"]},
        {"command": ["vllm", "--api-key"], "args": [S]},
        {"config": {"clientSecret": S}},
        {"kind": "Secret", "stringData": {"anything": S}},
    ],
    ids=str,
)
def test_a_credential_is_masked_once(value):
    masked = mask_value(value)
    assert "hunter2" not in json.dumps(masked)
    assert mask_value(masked) == masked


@pytest.mark.parametrize(
    "prefix",
    [
        "hf_",
        "ghp_",
        "ghs_1234567_eyJ12345678.12345678.",
        "sk-",
        "glpat-",
        "nvapi-",
        "xoxb-",
        "eyJ12345678.12345678.",
    ],
)
def test_a_known_token_shape_needs_no_name(prefix):
    assert mask_value({"args": ["login", prefix + SHAPE]}) == {"args": ["login", "***"]}


@pytest.mark.parametrize(
    "value",
    [
        {"args": ["--max-num-batched-tokens", "8192", "--max-tokens=4k", "--tokenizer", "org/model"]},
        {"args": ["--skip-special-tokens", "--port", "80", "--use-auth-token", "--model", "org/model"]},
        {"args": ["--eos-token", "</s>", "--ssl-keyfile", "tls.key", "--api-key-file", "key.txt"]},
        {"args": ["--api-key", "$(KEY)", "--api-key=$(KEY)", "--port", "80"]},
        {"args": ["-c", 'vllm serve --max-num-batched-tokens 8192 --tokenizer a/b --api-key "$API_KEY"']},
        {"args": ["-c", "export HF_TOKEN=$(cat /run/token) && vllm --api-key ${KEY} > log"]},
        {"args": ['{"max_tokens": 512, "kv_role": "kv_both", "num_speculative_tokens":5}']},
        {"env": [{"name": "HF_TOKEN", "valueFrom": {"secretKeyRef": {"name": "hf", "key": "token"}}}]},
        {"envFromSecret": "hf", "imagePullSecrets": [{"name": "ngc"}], "secret": {"secretName": "tls"}},
        {"topologyKey": "zone", "tolerations": [{"key": "gpu"}], "automountServiceAccountToken": False},
        {"image": "registry.example.com:5000/token-router:1@sha256:abc"},
        {"args": ["--inter-token-latency=0ms", "date -u +%H:%M; date -u '+%H:%M'"], "groupKey": "a.io/name"},
        {"command": ["python", "-u", "serve.py", "--user", "1000:1000"]},
        env("AUTH_HEADER", "X-Api-Key"),
        {"matchLabelKeys": ["app"]},
        env("CONFIG", "secrets:\n- name: pull\n"),
        env("TOKENIZERS_PARALLELISM", "no"),
        env("MAX_TOTAL_TOKENS", "4096"),
        env("GOOGLE_APPLICATION_CREDENTIALS", "/var/run/key.json"),
        env("DATABASE", "postgres://app:$(DB_PASSWORD)@db/app"),
        env("REPOSITORY", "ssh://git@example.com/a.git"),
    ],
    ids=str,
)
def test_other_values_stay_readable(value):
    assert mask_value(value) == value


def test_the_rest_of_a_script_stays_readable():
    script = f"export HF_TOKEN={S} && vllm serve m --api-key '{S}' --max-model-len 8192"
    assert mask_text(script) == "export HF_TOKEN=*** && vllm serve m --api-key '***' --max-model-len 8192"


def test_only_a_replaced_credential_is_marked_as_changed():
    assert mask_pair("A_TOKEN=same B_TOKEN=old", "A_TOKEN=same B_TOKEN=new") == (
        "A_TOKEN=*** B_TOKEN=***(before)",
        "A_TOKEN=*** B_TOKEN=***(after)",
    )


@pytest.mark.parametrize(
    "path", ["a/env[HF_TOKEN]/value", "a/apiKey", "a[example.com/token]", "a/apiKeys[0]"]
)
def test_a_change_is_masked_by_its_path(path):
    change = FieldChange(path, "old-value", "new-value")
    assert (change.old, change.new) == ("***(before)", "***(after)")


def test_a_message_hides_the_credentials_of_the_object_it_quotes():
    assert mask_text(f'Invalid value: "{S}"', env("HF_TOKEN")) == 'Invalid value: "***"'
