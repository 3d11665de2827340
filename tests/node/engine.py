"""The program of the engine's image: a tiny model server with switchable faults."""

import argparse
import json
import signal
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socket import gethostname

STARTED = time.monotonic()
ANSWERS = {
    "France": "Paris.",
    "Japan": "Tokyo.",
    "Italy": "Rome.",
    "Germany": "Berlin.",
    "Romeo": "Shakespeare.",
    "months": "Twelve.",
    "hours": "24.",
    "days": "Seven.",
    "2 + 2": "Four.",
    "hot": "Cold.",
}
STOP = {"index": 0, "finish_reason": "stop"}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        seconds = time.monotonic() - STARTED
        if self.path == "/health":
            is_down = {"unready": True, "flapping": seconds % 45 > 30}.get(self.server.fault)
            self.answer(503 if is_down else 200, "{}")
        elif self.path == "/v1/models":
            self.answer(200, json.dumps({"data": [{"id": "chat"}]}))
        elif self.path == "/metrics":
            self.answer(200, "vllm:num_requests_waiting 0\n", "text/plain")
        else:
            self.answer(404, "{}")

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path != "/v1/chat/completions":
            return self.answer(404, "{}")
        question = request["messages"][-1]["content"]
        text = next((answer for words, answer in ANSWERS.items() if words in question), "I do not know.")
        message = {"role": "assistant", "content": "!" * 64 if self.server.fault == "damaged" else text}
        usage = {"prompt_tokens": 8, "completion_tokens": 4, "total_tokens": 12}
        reply = {"id": gethostname(), "model": request["model"], "usage": usage}
        if not request.get("stream"):
            return self.answer(200, json.dumps({**reply, "choices": [{"message": message, **STOP}]}))
        chunk = json.dumps({**reply, "choices": [{"delta": message, **STOP}]})
        return self.answer(200, f"data: {chunk}\n\ndata: [DONE]\n\n", "text/event-stream")

    def answer(self, status, text, kind="application/json"):
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        """Keep probes out of the log."""


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    parser = argparse.ArgumentParser()
    parser.add_argument("--fault")
    parser.add_argument("--max-model-len")
    options = parser.parse_args()
    print("loading the weights")
    if options.fault == "crash":
        Path("/dev/termination-log").write_text("download failed: 401 Unauthorized", encoding="utf-8")
        sys.exit("OSError: the repository is gated")
    if options.fault == "memory":
        time.sleep(1)
        print(len(b"w" * 2**28))
    if options.fault == "disk":
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
    if options.fault in ("disk", "disk-clean-exit"):
        Path("/cache/weights").write_bytes(b"w" * 2**22)
        time.sleep(3600)
    server = ThreadingHTTPServer(("", 8000), Handler)
    server.fault = options.fault
    server.serve_forever()


if __name__ == "__main__":
    main()
