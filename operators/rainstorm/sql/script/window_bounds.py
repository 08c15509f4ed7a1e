"""The queries that `tumble()`, `hop()` and `session()` stand for. Each is ordinary SQL, and so also right as a batch.

They read the table `__rows`, whose time is `__time`. Windows have the bounds of `graph/alignment.py` and
`graph/calendar.py`, as in the Python API. Only functions that never fall are applied to the time. From that the
compiler can tell when the watermark has closed a window (`compile/event_time.py`). Lengths are in microseconds.

    tumble:  window_start = time_bucket(size, ts, origin)
    hop:     window_start = time_bucket(slide, ts, origin) - i * slide,  for i < size // slide

If the size is no multiple of the slide, the first rows of each slide are in one more window. A second part of a
UNION ALL has those, because a condition on `i` would keep rows from being aggregated before they are repeated.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import datetime, timedelta
from functools import partial

from ..._dataclass import dataclass
from ..duckdb.text import commas

ROWS = '__rows'
TIME = '__time'
KEY = '__key'
START = 'window_start'
END = 'window_end'
# With the gap in microseconds, a constant in PARTITION BY by which `compile/sessions.py` knows the bounds of a session.
SESSION_TAG = '__session with a gap of '
# The parameter of a lambda whose result never falls, by which `compile/event_time.py` knows it.
RISING = '__rising'
HOUR = 3_600_000_000
DAY = 86_400_000_000

_MONDAY = 4 * DAY  # 1970-01-05
# An origin is a local time, and some zones had odd offsets in 1970. So it is moved close to 2020.
_RECENTLY = 18_262 * DAY
# 400 years have 146,097 days. No month begins more than four days from where months of this length would.
_MEAN_MONTH = 146_097 * DAY // 4800
# The time as a TIMESTAMP or TIMESTAMPTZ, also for a date. `compile/nanoseconds.py` rounds its operand down.
_IN_MICROSECONDS = f"time_bucket(to_microseconds(1), {TIME}, TIMESTAMP '2020-01-01')"
# The query of `_backs`, as DuckDB prints it after optimizing.
_OPTIMIZED_BACKS = r'to_microseconds\(\S+"\*"\(\S+ CAST\(\d+ AS BIGINT\)\)\) AS c0 FROM \S+"range"\('


@dataclass(frozen=True)
class Length:
    """An interval. With `is_weekly` it was written in weeks, which begin on Mondays."""

    months: int = 0
    days: int = 0
    microseconds: int = 0
    is_weekly: bool = False

    @property
    def fixed(self) -> int:
        """Its microseconds apart from the months, if each day has 24 hours."""
        return self.days * DAY + self.microseconds


def sliding_query(slide: Length, size: Length, offset: Length, has_zone: bool) -> str:
    """The query for hop(), or for tumble() if the slide equals the size.

    With `has_zone`, windows follow the local clock if their slide is months, days, or more than an hour that divides a
    day.
    """
    step = slide.fixed
    is_whole_days = step % DAY == 0
    divides_day = step > HOUR and DAY % step == 0
    is_local = has_zone and (is_whole_days or divides_day)
    if slide.months:
        time = _local_bucket(DAY, offset.fixed) if is_local else f'{_IN_MICROSECONDS}::TIMESTAMP'
        parts = _of_months(time, slide, size, offset)
    else:
        parts = _of_fixed_length(_local_bucket if is_local else _bucket, slide, size, offset)
    queries = []
    for part in parts:
        bounds = [part.start, part.end]
        if is_local:
            bounds = [_rising(bound, _first_instant(RISING)) for bound in bounds]
        elif slide.months:
            bounds = [_as_time(bound) for bound in bounds]
        start, end = bounds
        selected = commas(f'{start} AS {START}', f'{end} AS {END}')
        rows = f'* EXCLUDE (__back) FROM {ROWS}, ({part.backs}) AS __hops' if part.backs else f'* FROM {ROWS}'
        queries.append(f'SELECT {selected}, {rows} WHERE {part.condition}')
    return _with_bounds_last(' UNION ALL '.join(queries))


@dataclass(frozen=True)
class _Part:
    """One part of the UNION ALL: the bounds of some windows of each row that meets `condition`."""

    start: str
    end: str
    # A query with a row for each of these windows. Its `__back` is how long before the latest one that window begins.
    backs: str = ''
    condition: str = f'{TIME} IS NOT NULL'


def _bucket(step: int, origin: int, time: str = TIME) -> str:
    """SQL that rounds a time down to `origin` plus a multiple of `step`."""
    moment = datetime(1970, 1, 1) + timedelta(microseconds=_RECENTLY + (origin - _RECENTLY) % step)
    return f"time_bucket({_interval(step)}, {time}, TIMESTAMP '{moment}')"


def _local_bucket(step: int, origin: int) -> str:
    """Like `_bucket`, on the local clock. The result never falls, even while the clock repeats an hour."""
    shown = _bucket(step, origin, f'{RISING}::TIMESTAMP')
    earlier = f'{shown} - {_interval(step)}'
    later = f'{shown} + {_interval(step)}'
    has_gone_back = f'{_first_instant(later)} <= {RISING}'
    was_skipped = f'{RISING} < {_first_instant(shown)}'
    after_change = f'WHEN {has_gone_back} THEN {later} WHEN {was_skipped} THEN {earlier} ELSE {shown}'
    # Unless the zone's offset has changed within a day, those slow tests are skipped.
    is_usual_day = f'({RISING} - {_interval(DAY)})::TIMESTAMP = {RISING}::TIMESTAMP - {_interval(DAY)}'
    return _rising(_IN_MICROSECONDS, f'CASE WHEN {is_usual_day} THEN {shown} {after_change} END')


def _first_instant(local: str) -> str:
    """When the clock first shows a local time. A cast would give the second of two such instants."""
    day_before = _as_time(f'{local} - {_interval(DAY)}')
    with_earlier_offset = f'({day_before} + {_interval(DAY)})'
    return f'CASE WHEN {with_earlier_offset}::TIMESTAMP = {local} THEN {with_earlier_offset} ELSE {_as_time(local)} END'


def _as_time(local: str) -> str:
    """Casts a local time to the type of the rows' time, which may have a zone."""
    return f'cast_to_type({local}, {_IN_MICROSECONDS})'


def _rising(operand: str, body: str) -> str:
    """Computes `body` with `operand` as `RISING`, and promises the compiler that it never falls when that rises."""
    return f'list_transform([{operand}], lambda {RISING}: {body})[1]'


def _of_fixed_length(rounded: Callable[[int, int], str], slide: Length, size: Length, offset: Length) -> list[_Part]:
    step = slide.fixed
    length = size.fixed
    origin = offset.fixed
    if slide.is_weekly:
        origin += _MONDAY
    count = length // step
    bucket = partial(rounded, step)
    parts = []
    if count:
        start = f'{bucket(origin)} - __back' if count > 1 else bucket(origin)
        parts.append(_Part(start, f'{start} + {_interval(length)}', _backs(count, step)))
    if length % step:  # the first rows of each slide are in one more window
        last_end = bucket(origin + length)
        end = f'{last_end} + {_interval(step)}'
        parts.append(_Part(f'{end} - {_interval(length)}', end, condition=f'{last_end} < {bucket(origin)}'))
    return parts


def _of_months(time: str, slide: Length, size: Length, offset: Length) -> list[_Part]:
    """Windows of months.

    Adding months can reorder times, so each bound adds a fixed length instead, which leads to the middle of the right
    month, and then rounds down.
    """
    year, month = divmod(offset.months % slide.months, 12)
    origin = f"TIMESTAMP '{1970 + year}-{month + 1:02}-01'"
    shift = _interval(offset.fixed)
    count = size.months // slide.months

    def bucket(value: str) -> str:
        return f'time_bucket(to_months({slide.months}), {value}, {origin})'

    def bound(months_later: int) -> str:
        latest_start = bucket(f'{time} - {shift}')
        middle = f'{latest_start} + {_interval(15 * DAY + months_later * _MEAN_MONTH)}'
        if count > 1:
            middle += ' - __back'
        return f'{bucket(middle)} + {shift}'

    return [_Part(bound(0), bound(size.months), _backs(count, slide.months * _MEAN_MONTH))]


def _backs(count: int, step: int) -> str:
    return f'SELECT to_microseconds(range * {step}) AS __back FROM range({count})' if count > 1 else ''


def is_hop_table(query: str) -> bool:
    """Whether a query of the optimized plan has the form of `_backs`."""
    return bool(re.search(_OPTIMIZED_BACKS, query))


def session_query(gap: int, keys: int) -> str:
    """The sessions of the key `__key0, __key1, ...`. Their bounds are the times of their first and last rows."""
    key = [f'{KEY}{n}' for n in range(keys)]
    rows = f'SELECT *, {_IN_MICROSECONDS} AS __at FROM {ROWS} WHERE {TIME} IS NOT NULL'
    edges, first, last = session_bounds('__at', [*key, f"'{SESSION_TAG}{gap}'"], key, gap)
    marked = f'SELECT *, {edges} FROM ({rows})'
    hidden = '__at, __opens, __closes'
    return _with_bounds_last(f'SELECT {first} AS {START}, {last} AS {END}, * EXCLUDE ({hidden}) FROM ({marked})')


def session_bounds(time: str, tagged_key: list[str], key: list[str], gap: int) -> tuple[str, str, str]:
    """SQL for the select items that mark a session's first and last row, and for its start and end, which read them."""
    order = in_order(key, time)
    tagged = in_order(tagged_key, time)
    opens = f'coalesce(lag({time}) OVER ({order}) + {_interval(gap)} <= {time}, true) AS __opens'
    closes = f'coalesce({time} + {_interval(gap)} <= lead({time}) OVER ({order}), true) AS __closes'
    first = f'max(CASE WHEN __opens THEN {time} END) OVER ({tagged})'
    last = f'min(CASE WHEN __closes THEN {time} END) OVER ({tagged} DESC)'
    return commas(opens, closes), first, last


def in_order(key: list[str], order: str) -> str:
    """The definition of a window, without its frame."""
    return f'PARTITION BY {commas(key)} ORDER BY {order}' if key else f'ORDER BY {order}'


def _with_bounds_last(query: str) -> str:
    """Moves the bounds to the end.

    `query` has them first, so that if its input has such columns too, DuckDB renames those to `window_start_1`.
    """
    return f'SELECT * EXCLUDE ({START}, {END}), {START}, {END} FROM ({query})'


def _interval(microseconds: int) -> str:
    return f'to_microseconds({microseconds})'
