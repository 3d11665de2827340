"""A vLLM worker that sleeps for each step, and returns the tokens or vectors of a `Script`."""

import random
import time
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain, islice, repeat

import numpy as np
import torch
from tokenizers import Tokenizer
from vllm.v1.kv_cache_interface import FullAttentionSpec
from vllm.v1.outputs import DraftTokenIds, LogprobsLists, ModelRunnerOutput
from vllm.v1.worker.worker_base import CompilationTimes, WorkerBase

from tests.vllm.script import Script


@dataclass
class _Request:
    prompt: list[int]
    uncomputed: int
    has_schema: bool
    answer: Iterator[int] | None = None
    is_scored: bool = False


class ScriptedWorker(WorkerBase):
    def init_device(self):
        self.script = Script(**self.vllm_config.additional_config)
        self.task = {"embedding": "embed", "reranker": "classify"}.get(self.script.model, "generate")
        self.requests = {}

    def load_model(self):
        self.tokenizer = Tokenizer.from_file(f"{self.model_config.model}/tokenizer.json")

    def get_supported_tasks(self):
        return (self.task,)

    def get_kv_cache_spec(self):
        layer = FullAttentionSpec(block_size=16, num_kv_heads=1, head_size=8, dtype=torch.float16)
        return {"layers.0.attn": layer} if self.task == "generate" else {}

    def get_supported_kv_cache_layouts(self):
        return ["LBHNC"]

    def determine_available_memory(self):
        return 2**22

    def initialize_from_config(self, config):
        """The scheduler manages the cache's blocks, but nothing is stored in them."""

    def compile_or_warm_up_model(self):
        return CompilationTimes(0, 0)

    def execute_model(self, scheduled):
        for name in scheduled.finished_req_ids:
            self.requests.pop(name, None)
        for new in scheduled.scheduled_new_reqs:
            prompt = new.prompt_token_ids
            has_schema = bool(new.sampling_params and new.sampling_params.structured_outputs)
            self.requests[new.req_id] = _Request(prompt, len(prompt) - new.num_computed_tokens, has_schema)
            self.requests[new.req_id].is_scored = bool(new.sampling_params and new.sampling_params.logprobs)
        names = list(scheduled.num_scheduled_tokens)
        output = ModelRunnerOutput(names, {name: index for index, name in enumerate(names)})
        if self.task == "generate":
            output.sampled_token_ids = [self._generate(name, scheduled) for name in names]
            if any(self.requests[name].is_scored for name in names):
                output.logprobs = self._score(output.sampled_token_ids)
        else:
            output.pooler_output = [
                torch.tensor(self.script.vector(self.requests[name].prompt)) for name in names
            ]
        if names:
            time.sleep(self.script.step * random.uniform(0.8, 1.2))
        return output

    def _score(self, sampled):
        """Each row has the generated token, and then the five likeliest."""
        tokens = [[*(each[:1] or [0]) * 2, 100, 101, 102, 103] for each in sampled]
        confidence = self.script.confidence
        shares = [confidence] * 2 + [(1 - confidence) / 4] * 4
        return LogprobsLists(np.array(tokens), np.log([shares] * len(tokens)), np.ones(len(tokens), int))

    def take_draft_token_ids(self):
        names = [name for name, request in self.requests.items() if request.answer]
        return DraftTokenIds(names, [[0] * self.speculative_config.num_speculative_tokens for _ in names])

    def _generate(self, name, scheduled):
        request = self.requests[name]
        request.uncomputed -= scheduled.num_scheduled_tokens[name]
        if request.uncomputed > 0:
            return []
        request.answer = request.answer or self._answer(request)
        drafts = scheduled.scheduled_spec_decode_tokens.get(name, ()) if self.script.accepts_drafts else ()
        return list(islice(request.answer, 1 + len(drafts)))

    def _answer(self, request):
        if self.script.repeats and len(self.requests) > self.script.breaks_beside:
            return repeat(self.tokenizer.token_to_id(self.script.repeats))
        # The grammar applies from the first token, unless a reasoning parser defers it.
        config = self.vllm_config.structured_outputs_config
        may_think = not request.has_schema or (config.reasoning_parser and not config.enable_in_reasoning)
        prompt = self.tokenizer.decode(request.prompt)
        tokens = self.tokenizer.encode(
            self.script.answer(prompt, has_schema=request.has_schema, may_think=may_think)
        ).ids
        return chain(tokens, repeat(self.model_config.hf_config.eos_token_id))
