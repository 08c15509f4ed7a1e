"""Applies the options of `csv()` and the types of a table, which a query or a schema file declares."""

from __future__ import annotations

from .._files import Format
from .._table import Dialect
from ..graph.nodes import GraphError
from ..sql.declaring import Spelling, default_alias

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ..graph.query import TableInput


def apply_csv_options(table: TableInput, options: Mapping[str, Any]) -> None:
    table.spelling = spelling_of(options)
    table.declares_quote = 'quote' in options
    table.allows_quoted_nulls = options.get('allow_quoted_nulls')


def spelling_of(options: Mapping[str, Any]) -> Spelling:
    """The options of csv() that say how values are written. The query applies these, not the reader."""
    spelling = Spelling()
    if 'thousands' in options:
        spelling['thousands'] = options['thousands']
    if options.get('dateformat'):
        spelling['date_formats'] = options['dateformat']
    return spelling


def csv_format(encoding: str | None = None, skip: int = 0, allow_quoted_nulls: bool = True, **options: Any) -> Format:
    if encoding == 'bytes' and options.keys() & {'quote', 'comment'}:
        raise GraphError("csv(): quote and comment need decoded text; remove encoding := 'bytes'")
    given = {name: value for name, value in options.items() if name not in ('thousands', 'dateformat', 'null_padding')}
    try:
        dialect = Dialect(**{'decimal': 'auto', **given})
        dialect.keeps_empty_strings = not allow_quoted_nulls
        dialect.pads_rows = options.get('null_padding', False)
        return Format('csv', encoding, skip, dialect)
    except ValueError as error:
        raise GraphError(f'csv(): {error}') from None


def not_overridden(table: str, written: Mapping[str, str], shared: Mapping[str, str]) -> dict[str, str]:
    """The `written` types of a table for the columns that the option `types` does not name."""
    return {column: kind for column, kind in written.items() if overriding_type(table, column, shared) is None}


def overriding_type(table: str, column: str, shared: Mapping[str, str]) -> str | None:
    """The type that the option `types` gives to a column of a table. The last mention wins."""
    spellings = {name.lower() for name in (column, f'{table}.{column}', f'{default_alias(table)}.{column}')}
    kinds = [kind for name, kind in shared.items() if name.lower() in spellings]
    return kinds[-1] if kinds else None
