"""Finds the type of a column or nested member when it gets its first value.

If `discount` was always null in the sample, it is read as text for the time being. When a batch has 0.1 there,
`check_first_values` raises `FirstValues` with a double for it, and the job plans its query again.
"""

from __future__ import annotations

from collections.abc import Collection
from itertools import compress

from ...formats.data_types import format_type, parse_type
from ..duckdb.text import commas
from ..plan import Input
from ..read.conversion import converted, is_nested, naming
from ..read.empty_columns import MARKERS, NULL, filled, first_value_conditions, has_value, member_type, null_paths
from ..read.input_formats import Csv, JsonLines
from ..read.members import column_of_path
from ..read.problems import is_misfit
from .guesses import FirstValues
from .raw_batch import RawBatch


def check_first_values(batch: RawBatch, problems: Collection[str]) -> None:
    """Raises FirstValues. The batch must be in the table `staged`. `problems` has the messages of its rejected rows."""
    conditions = first_value_conditions(batch.spec, batch.guesses.empty)
    if not conditions or not isinstance(batch.format, (Csv, JsonLines)):
        return
    counters = commas(f'count(*) FILTER ({condition})' for condition in conditions.values())
    (counts,) = batch.database.rows(f'SELECT {counters} FROM staged')
    paths_with_values = list(compress(conditions, counts))

    found = FirstValues()
    for name in dict.fromkeys(map(column_of_path, conditions)):
        paths = [path for path in paths_with_values if column_of_path(path) == name]
        # A value that does not fit is staged as null, so the counts have missed it.
        if paths or any(is_misfit(problem, name) for problem in problems):
            _add_column(found, batch, name, paths)
    if found != FirstValues():
        raise found


def _add_column(found: FirstValues, batch: RawBatch, name: str, paths_with_values: list[str]) -> None:
    """Records in `found` what the batch shows about the empty members of one column."""
    if with_commas := batch.first_comma_kind(name):
        found.columns[name] = with_commas
        found.paths[name] = [name]
        return

    known = batch.known_type(name)
    empty_paths = null_paths(known, name)
    inferred, doubts = batch.infer_type(name, _may_be_first_value(batch.spec, name, empty_paths))
    completed = filled(known, inferred)
    if completed == known:  # the values show no type, as with NA and other markers of missing values
        is_text = parse_type(batch.spec.columns[name]) == ('string',)
        if is_text and not batch.guesses.empty[name]:
            found.markers.append(name)
        else:
            found.texts.update(dict.fromkeys(paths_with_values, ''))
        return

    members = {path: member_type(completed, known, path) for path in empty_paths}
    text_paths = [path for path in empty_paths if members[path] == ('string',)]
    if text_paths:  # the next attempt at the batch finds the other members
        found.texts.update((path, doubts.get(path, '')) for path in text_paths)
    else:
        found.columns[name] = format_type(completed)
        found.paths[name] = [path for path in empty_paths if members[path] != NULL]


def _may_be_first_value(spec: Input, name: str, empty_paths: list[str]) -> str:
    """An SQL condition that the raw `value` of a column may have something at one of its empty paths."""
    kind = parse_type(spec.columns[name])
    if not is_nested(kind):
        return f"""trim(value::VARCHAR, '"') NOT IN ({MARKERS})"""
    typed = converted('value', kind, name in spec.inferred)
    return naming(typed, 'typed', f'typed IS NULL OR {has_value("typed", kind, empty_paths)}')
