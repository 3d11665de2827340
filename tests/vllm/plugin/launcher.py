"""Fork `vllm serve` for each line of input, so that the servers share one import and its memory."""

import gc
import importlib
import json
import os
import signal
import sys

from vllm.entrypoints.cli.serve import ServeSubcommand, make_arg_parser
from vllm.utils.argparse_utils import FlexibleArgumentParser

PRELOADED = (
    "vllm.kernels",
    "vllm.entrypoints.openai.responses.api_router",
    "vllm.entrypoints.openai.chat_completion.api_router",
    "tests.vllm.plugin.worker",
    "vllm.v1.engine.async_llm",
    "vllm.v1.core.sched.scheduler",
)


def main():
    for name in PRELOADED:
        importlib.import_module(name)
    parser = make_arg_parser(FlexibleArgumentParser())
    gc.freeze()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    for line in sys.stdin:
        log, arguments = json.loads(line)
        if pid := os.fork():
            print(pid, flush=True)
            continue
        os.setsid()
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        os.dup2(os.open(log, os.O_WRONLY | os.O_CREAT), 1)
        os.dup2(1, 2)
        ServeSubcommand.cmd(parser.parse_args(arguments))
        return


if __name__ == "__main__":
    main()
