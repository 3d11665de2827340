"""Take the reference of a container image apart."""

from typing import NamedTuple


class Image(NamedTuple):
    name: str
    """The last part of its repository, which a mirror keeps."""
    tag: str
    digest: str

    @classmethod
    def parse(cls, reference: str) -> Image:
        repository, _, digest = reference.partition("@")
        name, _, tag = repository.rpartition("/")[2].partition(":")
        return cls(name, tag, digest)
