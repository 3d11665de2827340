"""An aiohttp connector for sessions whose event loop ends with them."""

import asyncio
from typing import Any

from aiohttp import TCPConnector
from aiohttp.connector import Connection


class OneShotConnector(TCPConnector):
    """Opens one connection for each request, and leaves no socket open when it is closed.

    A reused connection may be closed by the server just as the request leaves.
    """

    def __init__(self) -> None:
        super().__init__(limit=0, force_close=True)
        self._tls_transports: list[asyncio.Transport] = []

    async def connect(self, *args: Any, **kwargs: Any) -> Connection:
        connection = await super().connect(*args, **kwargs)
        if connection.transport is not None and connection.transport.get_extra_info("sslcontext"):
            self._tls_transports.append(connection.transport)
        return connection

    async def close(self, **options: Any) -> None:
        await super().close(**options)
        # Closing a TLS connection waits for the peer, which may answer only after the event loop has ended.
        while self._tls_transports:
            self._tls_transports.pop().abort()
