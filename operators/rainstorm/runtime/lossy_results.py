"""Finds the results that would lose a type or digits on their way through a stage that carries only plain JSON."""

from __future__ import annotations

import json
import re
import sys

from .._results import lines_of
from ..formats.value_types import typed_runs

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from typing import Any

_NOT_IN_JSON = re.compile(r'\b(?:binary|date|decimal|duration|interval|time\w*|uuid)\b(?!:)')


def lost_type_problem(types: str, declared: Collection[str]) -> str | None:
    """`types` is the JSON text of the field types of some results, or empty. `declared` have a type in the sink."""
    for name, kind in json.loads(types or '{}').items():
        if name not in declared and _NOT_IN_JSON.search(kind):
            return (
                f'the field {name!r} would lose its type {kind}, because a stage that is no Python stream shares the '
                "sink; give the stream a sink of its own, or declare the field in the sink's `types`"
            )
    return None


def results_with_types(results: Sequence[Any], declared: Collection[str]) -> dict[int, Exception]:
    """The error for each result that has a type which the sink does not know, by its id."""
    errors: dict[int, Exception] = {}
    for result in results:
        [(_, types)] = typed_runs([result])
        if problem := lost_type_problem(types, declared):
            errors[id(result)] = ValueError(problem)
    return errors


def rounded_results(results: Sequence[Any], has_rows: bool) -> dict[int, Exception]:
    """The error for each result that has a `Decimal` which a float cannot hold, by its id."""
    if 'decimal' not in sys.modules:
        return {}
    errors: dict[int, Exception] = {}
    for run, types in typed_runs(results):
        for result in run if 'decimal' in types else ():
            # A result that cannot be written has no line here, and fails for that reason.
            _, line = lines_of([result], has_rows, lambda error, record: None)
            if line and type(result) is not str and (number := _first_rounded(line)):
                errors[id(result)] = ValueError(
                    f'the next script would read the Decimal {number} as a float, and round it; '
                    'pass it on with str(), or round it'
                )
    return errors


def _first_rounded(line: bytes) -> str | None:
    from decimal import Decimal

    fractions: list[str] = []
    json.loads(line, parse_float=fractions.append)
    return next((text for text in fractions if Decimal(repr(float(text))) != Decimal(text)), None)
