"""A vLLM platform that loads no kernels and runs the scripted worker."""

from vllm.platforms.cpu import CpuPlatform


class ScriptedPlatform(CpuPlatform):
    @classmethod
    def import_kernels(cls):
        """The wheel has kernels only for GPUs."""

    @classmethod
    def update_block_size_for_backend(cls, vllm_config):
        """There is no attention backend."""

    @classmethod
    def check_and_update_config(cls, vllm_config):
        vllm_config.parallel_config.worker_cls = "tests.vllm.plugin.worker.ScriptedWorker"
        vllm_config.scheduler_config.async_scheduling = False
