"""Code that runs in vLLM's environment, and lets it serve without a GPU or weights."""


def register():
    return "tests.vllm.plugin.platform.ScriptedPlatform"
