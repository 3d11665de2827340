"""Reserve loopback ports for programs that must be told their port before they start."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager

NODE_ADDRESS = "10.96.0.1"
"""The address at which the pods of `tests/node` reach the loopback ports."""


@contextmanager
def reserve_port() -> Iterator[int]:
    """Keep a free port for the duration of the block. Until a server listens there, connections are refused.

    A port that was merely free a moment ago may go to another test worker. Linux hands out no port that is
    bound, but a server that sets SO_REUSEADDR, as Go and Python's `create_server` do, can still listen on it.
    """
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        yield holder.getsockname()[1]
