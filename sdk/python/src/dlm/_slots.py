"""Named slots: their descriptions, the selectors that choose them, and a holder's reports."""

import itertools
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ._errors import InvalidArgument

_MOST_TERMS = 8
_MOST_SELECTOR_BYTES = 1024
_MOST_WHY_BYTES = 256
_KEY = re.compile(r"[a-z][a-z0-9_]*")
_TERM = re.compile(r"([^=!<>]*)(=|!=|>=|<)(.*)", re.DOTALL)  # so the value of "note=a<b" is "a<b"
_DOTTED_NUMBER = re.compile(r"[0-9]+(\.[0-9]+)*")
_NOT_IN_VALUES = re.compile(r"[,\x00-\x1f\x7f-\x9f\ud800-\udfff]")


@dataclass(frozen=True)
class Slot:
    """A slot of a named pool. It is dirty unless its previous holder called `mark_clean`.

    Enabling it, or changing its attributes, makes it dirty again.
    """

    number: int
    name: str
    attributes: Mapping[str, str] = field(hash=False)
    dirty: bool


def slot_of(fields: Mapping[str, Any]) -> Slot:
    return Slot(fields["number"], fields["name"], fields["attributes"], fields["dirty"])


def check_attribute(key: str, value: str) -> None:
    if not isinstance(key, str) or not _KEY.fullmatch(key):
        raise InvalidArgument(f"the key {key!r} must begin with a-z, and have only a-z, 0-9 and _")
    if key in ("dirty", "number"):
        raise InvalidArgument(f"the key {key!r} is reserved")
    if not isinstance(value, str) or _NOT_IN_VALUES.search(value):
        raise InvalidArgument(f"{key!r} must be a string without commas or control characters, not {value!r}")


@dataclass(frozen=True)
class Term:
    key: str
    operator: str
    value: str

    @property
    def compares(self) -> bool:
        return self.operator in (">=", "<")

    def matches(self, slot: Slot) -> bool:
        found = slot.name if self.key == "name" else slot.attributes.get(self.key, "")
        if not self.compares:
            return (found == self.value) == (self.operator == "=")
        if not _DOTTED_NUMBER.fullmatch(found):
            return False
        return _is_below(found, self.value) == (self.operator == "<")


def _is_below(number: str, bound: str) -> bool:
    """Compares dotted numbers part by part. A missing part counts as 0."""
    for own, other in itertools.zip_longest(number.split("."), bound.split("."), fillvalue="0"):
        width = max(len(own), len(other))  # int() refuses very long numbers
        if own.zfill(width) != other.zfill(width):
            return own.zfill(width) < other.zfill(width)
    return False


def parse_selector(selector: str) -> list[Term]:
    if not isinstance(selector, str):
        raise InvalidArgument(f"select must be a string such as 'os=android', not {selector!r}")
    if not selector:  # probably an unset variable
        raise InvalidArgument("the selector is empty; leave it out to take any slot")
    terms = [_parse_term(text) for text in selector.split(",")]
    if len(terms) > _MOST_TERMS or len(selector.encode()) > _MOST_SELECTOR_BYTES:
        raise InvalidArgument(f"a selector has at most {_MOST_TERMS} terms and {_MOST_SELECTOR_BYTES} bytes")
    return terms


def _parse_term(text: str) -> Term:
    if not (parts := _TERM.fullmatch(text)):
        forms = "KEY=VALUE nor KEY!=VALUE, KEY>=NUMBER or KEY<NUMBER"
        raise InvalidArgument(f"the selector's term {text!r} is neither {forms}")
    term = Term(*parts.groups())
    check_attribute(term.key, term.value)
    if term.operator == "<" and term.value.startswith("="):
        raise InvalidArgument(f"the selector's term {text!r} has <=, but the only comparisons are >= and <")
    if term.compares and not _DOTTED_NUMBER.fullmatch(term.value):
        raise InvalidArgument(f"the bound in {text!r} must be numbers separated by dots, such as 13 or 17.5")
    return term


def encode_marks(clean: bool, disabled_for: str | None) -> str:
    """Returns the fields that a release adds. No reason may make the server refuse it."""
    fields = ',"clean":true' if clean else ""
    if disabled_for is not None:
        why = disabled_for.encode(errors="replace")[:_MOST_WHY_BYTES].decode(errors="ignore")
        fields += f',"disable":true,"why":{json.dumps(why)}'
    return fields
