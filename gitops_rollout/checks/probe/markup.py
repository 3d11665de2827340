"""Find text in an answer that an engine's parsers or tokenizer should have removed."""

import re

_THINKING = re.compile(
    r"[<\[◁]\|?/?(?:\w{1,9}:|(?:begin|start|end)_(?:of_)?)?(?:think|thinking|thought|reasoning)\|?[>\]▷]"
    # Without its special tokens, the Harmony format of gpt-oss runs the names of its channels together.
    r"|assistantfinal|\Aanalysis(?-i:[A-Z])|Here is my thought process:",
    re.I,
)
_SPECIAL = re.compile(
    r"<[|｜]([^<>\n]{1,60})>|<([^<>\s]{1,60})[|｜]>|◁([^▷\s]{1,60})▷"
    r"|</?(s|bos|eos|pad|unk|(?:start|end)_of_\w{1,20}|tool_calls?)>"
    r"|\[/?(INST|TOOL_CALLS)\]"
)
"""ChatML, Llama, Harmony, DeepSeek, Kimi, Gemma, Hermes and Mistral. No answer has these by intent."""
_GENERIC = re.compile(
    r"</?([A-Za-z][\w:.-]{0,60})(?:=[^<>\s]{1,60})?/?>|\[/?([a-z]?[A-Z][A-Z_]{2,40})\](?!\()"
    r"|\A\s*(assistant|model)\s*\n"
)
"""Any other tag, or a role's name. An answer to a user's request may have them, as code does."""
_HTML = re.compile(r"[abipu]|br|hr|em|strong|su[bp]|code|pre|[ou]l|li|h\d|div|span|table|t[dhr]")
_MAX_CHARACTERS = 20_000
_MAX_TOKENS = 4
_MIN_REPEATED = 40


def has_reasoning(content: str, reasoning: str = "") -> bool:
    """Return whether `content` has the marks of reasoning, or repeats the reasoning field."""
    start = reasoning.strip()[:_MIN_REPEATED]
    is_repeated = len(start) == _MIN_REPEATED and start in content and len(content) > len(reasoning)
    return is_repeated or bool(_THINKING.search(content[:_MAX_CHARACTERS]))


def find_tokens(content: str, *, any_tag: bool) -> list[str]:
    """Return the names of the first few template tokens. They have only letters and underscores."""
    content = _THINKING.sub(" ", content[:_MAX_CHARACTERS])
    found = [*_SPECIAL.finditer(content), *(_GENERIC.finditer(content) if any_tag else ())]
    words = (re.findall(r"[a-z]+", match[match.lastindex or 0].lower()) for match in found)
    names = dict.fromkeys("_".join(parts)[:24] or "unnamed" for parts in words)
    return [name for name in names if not _HTML.fullmatch(name)][:_MAX_TOKENS]
