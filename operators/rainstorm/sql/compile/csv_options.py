"""Reads the options of `csv()`, `lines()` and `source()` in a query."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from ..._file_urls import FILES_OPTIONS
from ..duckdb.errors import DuckError
from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, Tree, constant_of, function_name
from ..duckdb.text import literal

CSV_OPTIONS: dict[str, tuple[type, ...]] = {
    'delimiter': (str,),
    'header': (bool, list),
    'skip': (int,),
    'footer': (int,),
    'decimal': (str, list),
    'encoding': (str,),
    'quote': (str,),
    'comment': (str,),
    'allow_quoted_nulls': (bool,),
    'null_padding': (bool,),
    'thousands': (str,),
    'dateformat': (str, list),
}
# The names that DuckDB, pandas and Polars have for the same options.
CSV_ALIASES = {
    'delim': 'delimiter',
    'sep': 'delimiter',
    'separator': 'delimiter',
    'decimal_separator': 'decimal',
    'date_format': 'dateformat',
    'has_header': 'header',
    'quotechar': 'quote',
    'skiprows': 'skip',
    'skipfooter': 'footer',
}
_LINES_OPTIONS = {name: CSV_OPTIONS[name] for name in ('skip', 'encoding')}
_SOURCE_OPTIONS: dict[str, tuple[type, ...]] = {
    'key': (str, list),
    'changes': (bool,),
    'inserts': (bool,),
    'types': (dict,),
    'optional': (str, list),
    'follow': (bool,),
    'migration': (str,),
}
SOURCE_USAGE = "write source('orders.jsonl', key := 'id', changes := true, types := {zip: 'VARCHAR'}, follow := true)"
_USAGE = "write csv('sales.csv', delimiter := ';', header := true, skip := 2, decimal := ',', encoding := 'cp1252')"


def lines_arguments(call: Tree) -> tuple[str, dict[str, Any]]:
    """The path, and the options by name. Raises ValueError."""
    return _arguments(call, _LINES_OPTIONS, "write lines('app.log', skip := 2, encoding := 'cp1252')")


def files_arguments(call: Tree) -> tuple[str, dict[str, Any]]:
    """The path and the options of `files()`. Raises ValueError."""
    known = {name: (kind,) for name, (kind, _) in FILES_OPTIONS.items()}
    return _arguments(call, dict(known), "write files('docs/*.md', max_bytes := 1000000)")


def source_options(call: Tree) -> dict[str, Any]:
    """The options by name. Raises ValueError."""
    options = _options(call, _SOURCE_OPTIONS, SOURCE_USAGE)
    if options.get('migration') not in (None, 'old', 'new'):
        raise ValueError("migration of source() must be 'old' or 'new'")
    return options


def path_of(call: Tree, usage: str) -> str:
    """The first argument. Raises ValueError unless it is a string."""
    given = call['arguments']
    path = constant_of(given[0]['expression']) if given and not given[0]['name'] else None
    if not isinstance(path, str):
        raise ValueError(f'{function_name(call)}() needs a path in quotes; {usage}')
    return path


def given_options(call: Tree) -> Iterator[tuple[str, Any]]:
    """The name and value of each argument after the first. The value is None unless it is a constant."""
    for argument in call['arguments'][1:]:
        name = argument['name'].lower()
        node = argument['expression']
        if not name and node['type'] == 'COMPARE_EQUAL':  # header = true
            name = '.'.join(node['left'].get('column_names', ())).lower()
            node = node['right']
        value = constant_of(node)
        yield name, '\t' if value == '\\t' else value


def _arguments(call: Tree, known: dict[str, tuple[type, ...]], usage: str) -> tuple[str, dict[str, Any]]:
    return path_of(call, usage), _options(call, known, usage)


def _options(call: Tree, known: dict[str, tuple[type, ...]], usage: str) -> dict[str, Any]:
    function = function_name(call)
    options: dict[str, Any] = {}
    for written, value in given_options(call):
        name = CSV_ALIASES[written] if CSV_ALIASES.get(written) in known else written
        if name in options or type(value) not in known.get(name, ()):
            problem = f'{function}() has an unknown, repeated or invalid option {name or "without a name"}'
            raise ValueError(f'{problem}; {usage}. Its options are: {", ".join(known)}.')
        options[name] = value
    return options


def csv_arguments(call: Tree) -> tuple[str, dict[str, Any]]:
    """The path, and the options by name. Raises ValueError."""
    path, options = _arguments(call, CSV_OPTIONS, _USAGE)
    return path, settled_csv_options(options)


def check_date_formats(date_formats: Sequence[str], syntax: Syntax | None = None) -> None:
    """Raises ValueError for a pattern that `strptime` does not accept."""
    if syntax is None:
        with scratch_database() as database:
            check_date_formats(date_formats, Syntax(database))
        return
    for date_format in date_formats:
        try:
            syntax.evaluate(f"try_strptime('', {literal(date_format)})")
        except DuckError as error:
            raise ValueError(f'dateformat of csv() is invalid: {error.summary}') from None


def settled_csv_options(options: dict[str, Any]) -> dict[str, Any]:
    """Checks the values of the options, and adds what they imply. Raises ValueError."""
    if isinstance(options.get('decimal'), str) and options['decimal'] not in (',', '.'):
        raise ValueError("decimal of csv() must be ',', '.' or a list of the columns with a decimal comma")
    if 'thousands' in options:
        _settle_decimal(options)
    if isinstance(options.get('dateformat'), str):
        options['dateformat'] = [options['dateformat']]
    return options


def _settle_decimal(options: dict[str, Any]) -> None:
    """A point or a comma between thousands leaves the other one for decimals."""
    mark = options['thousands']
    if mark not in (',', '.', ' ', "'", '_'):
        raise ValueError('thousands of csv() must be a comma, a point, a space, an apostrophe or an underscore')
    decimal = {',': '.', '.': ','}.get(mark)
    if decimal and options.setdefault('decimal', decimal) != decimal:
        raise ValueError(f"with thousands := '{mark}', decimal of csv() must be '{decimal}'")
    if mark == '.':
        del options['thousands']  # they are removed together with the decimal comma
