"""Finds the results that lack a key field of a file with `keep='last'`, where they would replace each other."""

from __future__ import annotations

from .._changes import Delete, Signal
from .._results import lines_of
from .._rows import Row
from ..formats.result_fields import ABSENT, fields_of, find

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from typing import Any


def keyless_results(results: Sequence[Any], key: Sequence[str], has_rows: bool) -> dict[int, Exception]:
    """The error for each of them, by its id."""
    needed = set(key)
    errors: dict[int, Exception] = {}
    for result in results:
        if type(result) is dict and result.keys() >= needed:  # this only saves time
            continue
        if isinstance(result, (Delete, Signal)) or needed.issubset(_declared_fields(result)):
            continue
        # A result that cannot be written has no line here, and fails for that reason.
        _, line = lines_of([result], has_rows, lambda error, record: None)
        fields = fields_of(line) or {}
        lacking = [name for name in key if find(fields, name) is ABSENT]
        if line and lacking:
            errors[id(result)] = ValueError(f"the result lacks the field {lacking[0]!r}, which is the sink's key")
    return errors


def _declared_fields(result: Any) -> Collection[str]:
    """Those that are known without writing the result."""
    if isinstance(result, Row):
        return result._names
    return getattr(type(result), '_fields', getattr(type(result), '__dataclass_fields__', ()))
