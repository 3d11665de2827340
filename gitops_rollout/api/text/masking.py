"""Mask credentials in spec values and in messages that quote them.

A credential is recognised by its name (`HF_TOKEN`, `--api-key`, `"password":`), by its position (user info
of a URL, `Bearer ...`) or by its shape (`hf_...`, a JWT). References such as `$(VAR)` and the names of
Secrets stay readable, because a reviewer needs them. Masking keeps the structure of a value, and masking
twice changes nothing.
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import lru_cache

from gitops_rollout.api.json_values import Json, Object, text

MASK = "***"
_SHORTEST_QUOTED = 4
"""Shorter credentials are not searched for in messages: they would match ordinary words."""

_NAME = r"[A-Za-z_][\w.-]{0,127}+"
_QUOTE = r"""\\?["']"""
_GAP = r"(?:[ \t]|\\\n)++"
"""The space between two shell words, which may include a line continuation."""
_FLAG = re.compile(r"--[A-Za-z][\w.-]*|-[a-z][a-z-]*")
_ASSIGNMENT = re.compile(rf"(-{{1,2}}{_NAME}=)((?:(?!\s--).)*)|({_NAME}=)(\S*)", re.DOTALL)
"""Matches a whole argument `--flag=value` or `NAME=value`."""
_SEVERAL_VALUES = re.compile(r"api[-_]keys?$")
"""Flags that take every word up to the next flag, as `--api-key` of vLLM does."""

_NAME_BEFORE_VALUE = (
    # NAME=..., "name": ... or name: ...
    re.compile(rf"(?<![\w.])(?P<name>{_NAME})(?:=|[ \t]++=[ \t]*+|{_QUOTE}\s*+:\s*+|:[ \t]++)"),
    # A YAML key followed by a block scalar or a list
    re.compile(rf"(?<![\w.])(?P<name>{_NAME}):[ \t]*+(?:[|>][+-]?\n\s*+|\n\s*+-[ \t]++(?!\S+:\s))"),
    # A shell default: ${NAME:-...}
    re.compile(r"\$\{(?P<name>\w{1,128}+):[-=](?=\w)"),
    # --flag ... or "--flag", "..."
    re.compile(rf"(?<![\w.-])(?P<name>--?{_NAME})(?:{_GAP}|{_QUOTE},?\s*+(?={_QUOTE}))(?!{_QUOTE}?--)"),
    # An env entry in JSON or YAML: name: NAME, value: ...
    re.compile(
        rf"""(?i)\bname[\\"']*+:[\s\\"']*+(?P<name>{_NAME})[\s\\"',]++value[\\"']*+:[ \t]*+""",
    ),
)
"""Patterns for a name that is followed by its value. The group `name` decides whether to mask the value."""
_SCHEME = r"(?:(?i:bearer|basic|token) )?"
_VALUE = re.compile(
    rf"""\[?\s*+(?:\\"(.*?)\\"|"((?:[^"\\]|\\.)*+)"|'([^']*+)')"""
    rf"""|["']?({_SCHEME}(?:\$\([^()]*+\)|\\.|[^\s;&|"'\\])++)""",
    re.DOTALL,
)
"""Matches one value, quoted or bare. The last group that matched is the value without its quotes."""
_NEXT_VALUE = re.compile(rf"{_GAP}(?![-<>#]|\d>)")
"""The separator before another value of a flag. The next two are those of JSON and YAML lists."""
_NEXT_ELEMENT = re.compile(rf"\s*+,\s*+(?={_QUOTE})")
_NEXT_ITEM = re.compile(r"[ \t]*+\n\s*+-[ \t]++")
_UNNAMED_CREDENTIALS = (
    # https://user:password@host
    re.compile(r"(?<!ssh)://([^\s/\"']+|[^\s/:@\"']++:(?!\d+/)[^\s@\"']{1,256})@(?!sha256:)"),
    # Bearer TOKEN
    re.compile(r"\b[Bb]earer[ \t]++((?=[a-z]*+[A-Z\d_-])[\w.~+/=-]{6,})"),
    # curl -u user:password
    re.compile(r"""(?<!\S)(?:-u|--user)[ =]["']?(?!\d+:\d+\b|["']?\+)[^\s:"']++:([^\s"']++)"""),
    # A MySQL connection string: user:password@tcp(host)
    re.compile(r"(?<![\w.-])[\w.-]++:([^\s@\"']{1,256}+)@(?:tcp|unix)\("),
    # An API key in a URL's query
    re.compile(r"[?&]key=([^\s&\"']++)"),
    # The secret path of a Slack webhook
    re.compile(r"hooks\.slack\.com/(?:services|workflows|triggers)/([\w/-]++)"),
    # A private key in PEM format
    re.compile(r"(?s)(-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z))"),
    # Tokens with a known prefix: Hugging Face, GitHub, AWS, OpenAI, GitLab, NVIDIA, Slack, Google, and JWTs
    re.compile(
        r"(?<![\w-])(hf_[A-Za-z0-9]{20,}|ghs_[A-Za-z0-9]++_[\w-]{8,}+(?:\.[\w-]++)*+"
        r"|gh[pousr]_[A-Za-z0-9]{20,}|github_pat_\w{20,}|A[KS]IA[A-Z0-9]{16}"
        r"|(?:sk|glpat|nvapi|xox[abeprs])-[\w-]{20,}|AIza[\w-]{30,}|eyJ[\w-]{8,}+\.[\w-]{8,}+\.[\w-]*+)"
    ),
)
"""Credentials that are recognised by their format or position, without a name such as `password`.

The first group of each pattern is masked.
"""
_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
_CREDENTIAL = re.compile(
    r"secret|passw(or)?d|passphrase|credential|authorization"
    r"|(api|access|private|license|master|auth|encryption|signing) ?key"
    r"|\b(pass|pwd|pw|pat|o?auth|creds|cookie|sig|signature|jwt|bearer|sas|sk)$|\w keys?$"
    r"|\b((db|require)pass|masterauth|passcode|auth config)$"
)
"""Matches the names of credentials, after `_split_words`."""
_TOKEN = re.compile(r"token(?!i[sz])")
"""Matches "token", but not "tokenizer" or "tokeniser"."""
_HARMLESS = re.compile(
    # The value locates or configures a credential.
    r"\b(names?|refs?|files?|path|dir|url|uri|endpoint|type|class|mode|method|backend|policy|format|ttl"
    r"|header|namespace|audience|enabled|seconds|timeout|length)$"
    r"|\b(from|pull) secrets?$"
    # Keys of maps, and tokens of a model's vocabulary.
    r"|\b(topology|label|annotation|group|selector|taint|routing|partition|cache|sort|public) keys?$"
    r"|\b(eos|bos|pad|unk|sep|mask|stop|special|per|first|inter) tokens?\b"
)
_HEADER = re.compile(r"\b(auth|authorization) header$")
"""These hold either a credential or the name of a header."""
_HEADER_NAME = re.compile(r"(?i)authorization|[a-z]+(-[a-z]+)+")
_AMOUNT = re.compile(r"[\d.,\[\] ]+[kKmM]?")
_PLACEHOLDER = re.compile(
    r"(?i:true|false|null|none|[01{|>]|)|\*\*\*(\((before|after)\))?|(/[a-z0-9_.-]+){2,}"
    r"|((?i:bearer|basic|token) )?(\$\([^()]*\)|\$\{\w+\}|\$[A-Z_][A-Z0-9_]*+|\$[a-z_]++)+"
)
"""Matches a switch, an empty value, a mask, a file path, or references such as `$(VAR)` and `Bearer $VAR`."""


def mask_text(message: str, manifest: Json = None) -> str:
    """Mask the credentials in free text. Call this before truncating the text.

    The text may quote `manifest`, whose credentials are masked even without their names.
    """
    for credential in sorted(_collect_credentials(manifest, ""), key=len, reverse=True):
        if len(credential) >= _SHORTEST_QUOTED:
            message = message.replace(credential, MASK)
    return _Masker(lambda _: MASK).text(message)


def mask_pair(old: Json, new: Json, name: str = "") -> tuple[Json, Json]:
    """Mask both sides of a change. A replaced credential reads `***(before)` and `***(after)`.

    The masks contain no hash or prefix of the credential, so they cannot confirm a guess.
    """
    before, after = _collect_credentials(old, name), _collect_credentials(new, name)
    if not before and not after:
        return old, new
    replaced = before ^ after if before - after and after - before else set()
    return (
        _Masker(lambda credential: f"{MASK}(before)" if credential in replaced else MASK).value(old, name),
        _Masker(lambda credential: f"{MASK}(after)" if credential in replaced else MASK).value(new, name),
    )


def _collect_credentials(value: Json, name: str) -> set[str]:
    credentials: set[str] = set()

    def collect(credential: str) -> str:
        credentials.add(credential)
        return MASK

    _Masker(collect).value(value, name)
    return credentials


@dataclass(frozen=True, slots=True)
class _Masker:
    """Walks a value and substitutes `hide(credential)` for each credential."""

    hide: Callable[[str], str]

    def value(self, value: Json, name: str) -> Json:
        if isinstance(value, dict):
            return self._mapping(value)
        if isinstance(value, list):
            return self._list(value, name)
        if value is None or isinstance(value, bool):
            return value
        if _is_credential(name, str(value)):
            return self.hide(str(value))
        return self.text(value) if isinstance(value, str) else value

    def text(self, content: str) -> str:
        parts, position = [], 0
        for start, end in sorted(_credential_spans(content), key=lambda span: (span[0], -span[1])):
            if start >= position:
                parts += [content[position:start], self.hide(content[start:end])]
            position = max(position, end)
        return "".join([*parts, content[position:]])

    def _mapping(self, members: Object) -> Object:
        names = {"value": text(members.get("name"))}
        masked = {key: self.value(member, names.get(key, key)) for key, member in members.items()}
        command, arguments = members.get("command"), members.get("args")
        if isinstance(command, list) and isinstance(arguments, list):
            # The last word of the command may be the flag of the first argument.
            masked["args"] = self._list([*command, *arguments], "")[len(command) :]
        if members.get("kind") == "Secret":
            for key in ("data", "stringData"):
                if isinstance(data := members.get(key), dict):
                    masked[key] = {entry: self._secret_entry(str(content)) for entry, content in data.items()}
        return masked

    def _secret_entry(self, content: str) -> str:
        """Mask one entry of a Secret, unless it is masked already."""
        return content if content.startswith(MASK) and _is_placeholder(content) else self.hide(content)

    def _list(self, items: list[Json], name: str) -> list[Json]:
        """Mask a list, reading it as a command line: a flag names the item after it."""
        masked: list[Json] = []
        flag = ""
        for item in items:
            word = text(item)
            if _FLAG.fullmatch(word.partition("=")[0].partition(" ")[0]):
                masked.append(self._argument(word))
                flag = word if _FLAG.fullmatch(word) else ""
                continue
            if flag in ("-u", "--user"):
                masked.append(self.text(f"-u {word}").removeprefix("-u ") if word else item)
                flag = ""
                continue
            named = _is_credential(flag or name, word)
            masked.append(self._argument(word) if word and not named else self.value(item, flag or name))
            flag = flag if _SEVERAL_VALUES.search(flag) else ""
        return masked

    def _argument(self, word: str) -> str:
        """Mask one argument. No shell splits it, so the value of `--flag=value` runs to its end."""
        if match := _ASSIGNMENT.fullmatch(word):
            name, value = (group for group in match.groups() if group is not None)
            if _is_credential(name.removesuffix("="), value):
                return name + self.hide(value)
        return self.text(word)


def _credential_spans(content: str) -> Iterator[tuple[int, int]]:
    """Yield the start and end of every credential in a text; spans may overlap."""
    for pattern in _NAME_BEFORE_VALUE:
        position = 0
        while head := pattern.search(content, position):
            position = head.end()
            for span in _named_spans(content, head["name"], position):
                position = span[1]
                yield span
    for pattern in _UNNAMED_CREDENTIALS:
        for match in pattern.finditer(content):
            if not _is_placeholder(match[1].rpartition(":")[2] or match[1]):
                yield match.span(1)


def _named_spans(content: str, name: str, position: int) -> Iterator[tuple[int, int]]:
    """Yield the credentials among the values of `name`, which start at `position`."""
    if not _is_credential(name):
        return
    in_list = content.startswith("[", position)
    several = name.startswith("-") and _SEVERAL_VALUES.search(name)
    separator = _NEXT_ELEMENT if in_list else _NEXT_VALUE if several else None
    separator = _NEXT_ITEM if content.endswith("- ", 0, position) else separator
    while value := _VALUE.match(content, position):
        group = value.lastindex or 0
        # In JSON, a number or a switch is followed by punctuation.
        if _is_credential(name, value[group]) and _is_credential(name, value[group].rstrip(",}")):
            yield value.span(group)
        gap = separator.match(content, value.end()) if separator else None
        if gap is None:
            return
        position = gap.end()


# Decide from the name of a variable, flag or key whether its value is a credential. Names are compared word
# by word, because inference engines use "token" for other things: `--max-num-batched-tokens`, `--tokenizer`
# and `--eos-token` hold no credential.


def _is_placeholder(value: str) -> bool:
    """Return whether a value reveals nothing: a switch, a mask, a file path or a variable reference."""
    return _PLACEHOLDER.fullmatch(value) is not None


def _is_credential(name: str, value: str | None = None) -> bool:
    """Return whether `value` is a credential under this name; without a value, whether it can be."""
    words = _split_words(name)
    if value is not None and _is_placeholder(value):
        return False
    if _HEADER.search(words):
        return not _HEADER_NAME.fullmatch(value or "")
    if _HARMLESS.search(words):
        return False
    if (name.isupper() and words == "key") or _CREDENTIAL.search(words) or words.endswith("token"):
        return True
    # `API_TOKENS` and `HF_TOKEN_READ` hold credentials; `MAX_TOKENS` and `TOKEN_BUDGET` hold numbers.
    return _TOKEN.search(words) is not None and not _AMOUNT.fullmatch(value or "")


@lru_cache(maxsize=4096)
def _split_words(name: str) -> str:
    """Split a name in any case style into lower-case words: `apiKey` and `API_KEY` become `api key`."""
    return " ".join(_WORD.findall(name)).lower()
