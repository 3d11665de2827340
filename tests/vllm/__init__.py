"""Tests on real vLLM servers. Only `make test-vllm` runs them, so no file name begins with `test_`."""
