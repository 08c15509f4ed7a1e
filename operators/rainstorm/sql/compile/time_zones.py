"""What the job's time zone changes for the compiler: local time falls by an hour when daylight saving ends.

In Berlin, 00:59 UTC on 25 October 2026 is 02:59, and the next minute is 02:00. So `ts::TIMESTAMP`,
`ts - INTERVAL 1 DAY` and `date_trunc('minute', ts)` may fall while a TIMESTAMPTZ rises. `ts::DATE` and
`ts - INTERVAL 24 HOURS` never do.
"""

from __future__ import annotations

from ..duckdb.database import UTC
from ..duckdb.errors import SqlError
from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, Tree, arguments, columns_in, function_name, substituted


def time_zone_named(name: str) -> str:
    """The name as DuckDB spells it. Raises SqlError."""
    if name.upper() == UTC:
        return UTC
    with scratch_database() as database:
        known = {zone.lower(): zone for (zone,) in database.texts('SELECT name FROM pg_timezone_names()')}
    if name.lower() in known:
        return known[name.lower()]
    from difflib import get_close_matches

    cities = [zone for zone in known if zone.endswith(f'/{name.lower()}')]
    near = cities or get_close_matches(name.lower(), known, n=1, cutoff=0.8)
    remedy = f'Did you mean {known[near[0]]}?' if near else 'Use a name such as Europe/Berlin or America/New_York.'
    raise SqlError(f'there is no time zone {name!r}. {remedy}')


def may_fall_in_zone(syntax: Syntax, rising: str, operand: str) -> bool:
    """Whether an expression of c0 that never falls in UTC may do so in the job's zone. c0 has the type of `operand`."""
    if syntax.time_zone == UTC:
        return False
    step, sample = syntax.parse(f'SELECT {rising}, {operand}')['select_list']
    result = substituted(step, lambda _: sample)
    types = [str(syntax.evaluate(f'typeof({syntax.text(value)})')) for value in (sample, result)]
    if not any(map(_is_zoned, types)):
        return False
    if step['class'] == 'CAST':
        return not all(_is_zoned(kind) or kind == 'DATE' for kind in types)
    name = function_name(step)
    constants = [argument for argument in arguments(step) if not columns_in(argument)]
    if name in ('date_trunc', 'datetrunc'):
        return not (is_whole_days(syntax, constants[0]) or _is_whole_local_hours(syntax, constants[0]))
    if name == 'strftime':
        return '%H' in str(syntax.evaluate(syntax.text(constants[0])))
    return name in ('+', '-') and has_local_days(syntax, syntax.text(constants[0]))


def has_local_days(syntax: Syntax, constant: str) -> bool:
    """Whether it is an interval with days, each of which may have 23 or 25 hours."""
    if syntax.time_zone == UTC or syntax.evaluate(f'typeof({constant})') != 'INTERVAL':
        return False
    return syntax.evaluate(f'day({constant}) <> 0') == 'true'


def is_whole_days(syntax: Syntax, unit: Tree) -> bool:
    """Whether `date_trunc` with this unit gives midnight."""
    return _truncated(syntax, unit) == '00:00:00'


def _is_whole_local_hours(syntax: Syntax, unit: Tree) -> bool:
    """The clocks of the Chatham Islands go back from 03:45 to 02:45, and so into an earlier hour."""
    is_usual = syntax.evaluate("minute(TIMESTAMPTZ '2025-01-01 00:00:00+00') % 30") == '0'
    return is_usual and _truncated(syntax, unit) == '01:00:00'


def _truncated(syntax: Syntax, unit: Tree) -> str | None:
    return syntax.evaluate(f"date_trunc({syntax.text(unit)}, TIMESTAMP '2025-01-01 01:01:01')::TIMESTAMP::TIME")


def _is_zoned(kind: str) -> bool:
    return 'ZONE' in kind or 'TZ' in kind
