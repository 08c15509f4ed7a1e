"""Finds what the text columns and members of a sample hold, because later decisions no longer have the sample."""

from __future__ import annotations

import json
from typing import NamedTuple

from ...formats.data_types import parse_type
from ...sql.api import FEW_NUMBERS, PATH_SEPARATOR, index_of, ordered_values, paths_to, sampled_values

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping

    Path = tuple[str, ...]


def text_paths(columns: Mapping[str, str], empty: Collection[str]) -> list[str]:
    """The columns and members that are text, and not just for lack of values."""
    keys = map(PATH_SEPARATOR.join, _paths(columns, 'string'))
    return [key for key in keys if key not in empty]


def word_paths(sample: str, columns: Mapping[str, str], sql: str) -> list[str]:
    """The text paths that have words instead of JSON documents, if the query may parse them."""
    query = index_of(sql)
    found = []
    for path in _paths(columns, 'string'):
        if not (query.parses_json and query.mentions(path[-1])):
            continue
        values = sampled_values(sample, parse_type(columns[path[0]]), path)
        if values and not any(map(_holds_document, values)):
            found.append(PATH_SEPARATOR.join(path))
    return found


class SampledOrders(NamedTuple):
    kinds: dict[str, str]  # as `Schema.ordered`
    word_counts: dict[str, int]


def sampled_orders(sample: str, columns: Mapping[str, str], doubts: Mapping[str, str], is_csv: bool) -> SampledOrders:
    """Finds the numbers and times in text and JSON. Columns of times are included, since they may become text."""
    times: list[Path] = []
    for kind in ('date', 'timestamp', 'timestamptz'):
        times += _paths(columns, kind)
    kinds = {}
    word_counts = {}
    for path in (*_paths(columns, 'string'), *_paths(columns, 'json'), *times):
        key = PATH_SEPARATOR.join(path)
        # To save time, this skips ordinary strings. Those that look like numbers or times have a doubt.
        looks_ordered = doubts.get(key) or path in times
        if is_csv and not looks_ordered:
            continue
        values = sampled_values(sample, parse_type(columns[path[0]]), path, with_maps=True)
        is_ordinary = not looks_ordered and set(map(type, values)) <= {str}
        if not is_ordinary and (found := ordered_values(values, is_csv)):
            kinds[key] = found.kind
        elif not is_csv:
            word_counts[key] = len({value for value in values if isinstance(value, str)})
            if any(type(value) in (int, float) for value in values):
                kinds[key] = FEW_NUMBERS
    return SampledOrders(kinds, word_counts)


def _paths(columns: Mapping[str, str], kind: str) -> Iterator[Path]:
    for name, column_type in columns.items():
        yield from paths_to(parse_type(column_type), kind, (name,))


def _holds_document(value: object) -> bool:
    if not isinstance(value, str) or not value.lstrip().startswith(('{', '[', '"')):
        return False
    try:
        json.loads(value)
    except (ValueError, RecursionError):
        return False
    return True
