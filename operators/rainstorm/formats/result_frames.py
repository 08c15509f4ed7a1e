"""Makes one frame from all results of a stream. Unlike `frames.py`, it never reads text as a number."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .columns import Huge, Long, kinds_of


def result_columns(results: Sequence[Any], declared: Sequence[str]) -> dict[str, list[Any]]:
    """The values of each field, with None where a result lacks it. `declared` are the columns if there is no result."""
    names = dict.fromkeys(() if results else declared)
    for result in results:
        if not isinstance(result, Mapping):
            raise TypeError(f'a row of a frame needs a dictionary, not {type(result).__name__}; use collect()')
        names.update(result)
    return {name: [result.get(name) for result in results] for name in names}


def pandas_frame(columns: Mapping[str, list[Any]]) -> Any:
    import pandas

    series = {name: pandas.Series(values, dtype=_pandas_type(values)) for name, values in columns.items()}
    return pandas.DataFrame(series)


def _pandas_type(values: list[Any]) -> str | None:
    """None lets pandas choose. It would round large integers that are beside a float or a missing value."""
    kinds = kinds_of(values)
    if not kinds or Huge in kinds or {Long, float} <= kinds:
        return 'object'
    has_gaps = any(value is None for value in values)
    return 'Int64' if has_gaps and kinds <= {int, Long} else None


def polars_frame(columns: Mapping[str, list[Any]]) -> Any:
    import polars

    # Given columns instead of rows, Polars would take each type from the first value.
    rows = list(zip(*columns.values()))
    return polars.DataFrame(rows, schema=list(columns), orient='row', infer_schema_length=None)


def arrow_table(columns: Mapping[str, list[Any]]) -> Any:
    import pyarrow

    return pyarrow.table(columns)
