"""Turn the bytes of a user's file into text: UTF-8, or UTF-16 after a byte-order mark."""

import webencodings


def decode(raw: bytes, errors: str = "strict") -> str:
    """Return a file's text without its byte-order mark. `errors` is that of `bytes.decode`."""
    text: str = webencodings.decode(raw, webencodings.UTF8, errors)[0]
    return text


def to_utf8(raw: bytes) -> bytes:
    """Prepare a file for a search or for another program. One that is no text stays, for `load` to refuse."""
    try:
        return decode(raw).encode()
    except UnicodeDecodeError:
        return raw
