"""Turns ids, which are any text of any length, into parts of keys."""

import hashlib
import re
from urllib.parse import quote, unquote

from ..errors import Rejected

_NAME_BYTES_MAX = 96
_ORDERED_BYTES_MAX = 128
SHORTENED = "~~"  # in the result of ordered(), it precedes the digest of a long id


def _utf8(text: str) -> bytes:
    try:
        return text.encode()
    except UnicodeEncodeError:
        raise Rejected(f"the id {text[:200]!r} has a lone surrogate") from None


def digest(*parts: str) -> str:
    framed = b""
    for data in map(_utf8, parts):
        framed += b"%d:%s" % (len(data), data)
    return hashlib.sha256(framed).hexdigest()[:32]


def name(text: str) -> str:
    """Readable, unique, and without slashes or wildcards."""
    quoted = quote(_utf8(text), safe="")
    return quoted if len(quoted) <= _NAME_BYTES_MAX else f"{quoted[:63]}#{digest(text)}"


def text_of(name: str) -> str | None:
    """The inverse of name(), or None if that has shortened the text."""
    return None if "#" in name else unquote(name)


def ordered(text: str) -> str:
    """Sorts as the text does, except among long texts that agree up to SHORTENED."""
    data = _utf8(text)
    escaped = re.sub(rb"[^-.-}]", _escape, data[:_ORDERED_BYTES_MAX]).decode()
    return escaped if len(data) <= _ORDERED_BYTES_MAX else escaped + SHORTENED + digest(text)


def _escape(match: re.Match[bytes]) -> bytes:
    byte = match[0][0]
    return b"%c%02x" % (b"," if byte < ord("-") else b"~", byte)
