"""Reads the arguments `history` and `key` of timed()."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..duckdb.syntax import Tree, arguments, constant_of, function_name

_USAGE = "write history := 'archive/', key := 'event_id', or key := [] if the two have no row in common"


def history_options(given: Mapping[str, Tree]) -> dict[str, Any]:
    """The members of a `Reference` for the arguments of timed(). Raises ValueError."""
    history = constant_of(given['history']) if 'history' in given else False
    if not isinstance(history, (str, bool)) or history == '':
        raise ValueError(f'history of timed() must be a path or a URL in quotes, or true; {_USAGE}')
    if isinstance(history, str) and 'key' not in given:
        raise ValueError(f'timed() needs a key to recognize the rows that are in both history and source; {_USAGE}')
    if 'key' not in given:
        return {'history': history}
    if not isinstance(history, str):
        raise ValueError(f'key of timed() applies only to a history beside the source; {_USAGE}')
    columns = arguments(given['key']) if function_name(given['key']) == 'list_value' else [given['key']]
    return {'history': history, 'history_key': tuple(map(_column_name, columns))}


def _column_name(node: Tree) -> str:
    names = node.get('column_names') or [constant_of(node)]
    if len(names) > 1 or not isinstance(names[0], str):
        raise ValueError(f'key of timed() must be a column of the source, or a list of them; {_USAGE}')
    return names[0].lower()
