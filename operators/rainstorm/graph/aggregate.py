"""The `aggregate` step: totals, tumbling and sliding windows, and sessions."""

from __future__ import annotations

from .._bytecode import kept_bytecode
from .._warnings import warn, warning
from .alignment import DAY, Alignment
from .keys import Key
from .nodes import Node, label_of
from .reducers import FunctionReducer, Reducer
from .time import Timed, microseconds, seconds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from .._steps import Field, Step
    from .._time import Duration
    from .calendar import Calendar
    from .keys import KeyOption

# Sliding windows per record. Each costs about 300 bytes and a call of the function for every record.
MAX_WINDOWS = 1_000_000
MANY_WINDOWS = 10_000


class Aggregate(Node):
    """`fn` is a function, or built-in aggregations by name. Lengths are in microseconds; 0 means none."""

    kind = 'aggregate'
    is_stateful = True

    def __init__(
        self,
        stream: Node,
        fn: Callable[..., Any] | dict[str, Any],
        *,
        key: KeyOption = None,
        time: Field | None = None,
        time_format: str | None = None,
        time_zone: str | None = None,
        every: Duration | None = None,
        last: Duration | None = None,
        offset: Duration | None = None,
        gap: Duration | None = None,
        size: int | None = None,
        zone: str | None = None,
        late: Duration | None = None,
        idle: Duration | None = None,
        skip_idle: Duration | None = None,
        ahead: Duration | None = None,
        ttl: Duration | None = None,
        emit: Duration = 'end',
        merge: Callable[[Any, Any], Any] | None = None,
        on_late: Callable[[Any], object] | None = None,
        stateful: bool = False,
        repeatable: bool = True,
        name: str | None = None,
        was: str | None = None,
        version: int = 1,
        upgrade: Callable[[Any, int], Any] | None = None,
    ) -> None:
        self.reducer: Reducer
        if isinstance(fn, dict):
            from .aggregations import BuiltinReducer

            label = name or 'aggregate'
            self.reducer = BuiltinReducer(fn, label, self)
        else:
            label = label_of(fn, name)
            self.reducer = FunctionReducer(fn, label, stateful)
        self.merge, self.on_late, self.was = merge, on_late, was
        self.is_repeatable = repeatable and not stateful
        self.key = Key(key, label)
        self.keys = [self.key]
        self.is_running = emit == 'each'
        self.period = _period(label, emit)
        self.calendar = _calendar(label, every, last, zone, offset)
        if self.calendar is None:
            self.every = microseconds(label, 'every', every)
            self.last = microseconds(label, 'last', last) or self.every
            self.alignment = Alignment(label, every, offset)
        else:
            self.every, self.last = 1, self.calendar.span  # in steps of the calendar
            self.alignment = Alignment(label, None, None)
        self.gap = microseconds(label, 'gap', gap)
        self.ttl = microseconds(label, 'ttl', ttl, is_positive=True)
        self.size = size or 0
        self.has_local_days = zone is not None or offset is not None
        self.origin = self.alignment.origin
        self.has_windows = bool(self.every or self.gap)
        self._check_size(label, size)
        wants_windows = any(option is not None for option in (time, every, last, gap, late, idle))
        self._check_windows(label, every, last, wants_windows)
        self.clock: Timed | None = None
        if time is not None:
            clock = Timed(
                stream, time, late, idle, time_format, time_zone, owner=label, skip_idle=skip_idle, ahead=ahead
            )
            stream = self.clock = self._own_clock(clock, late)
        super().__init__(label, [stream])
        self.set_version(version, upgrade)
        if version != 1 and isinstance(fn, dict):
            raise ValueError(f'{label}: version= applies only to a function with a state of its own')
        self._check_time(
            stream, time_format=time_format, time_zone=time_zone, late=late, idle=idle, skip_idle=skip_idle, ahead=ahead
        )
        if self.is_running or self.size:  # the results of a stream that is not sorted have no event time
            self.is_timed = stream.is_timed and self.clock is None
        else:
            self.is_timed = self.uses_time
        self._check_field_names(label, is_builtin=isinstance(fn, dict))

    def _check_field_names(self, label: str, is_builtin: bool) -> None:
        names = self.fields()
        if len(set(names)) == len(names):
            return
        if is_builtin:
            culprit = 'one of them'
        elif names.count(label) > 1:
            culprit = 'the function'
        else:
            culprit = 'the key'
        raise ValueError(
            f'the results of {label} would have two fields with the same name ({", ".join(names)}); rename {culprit}'
        )

    def _check_size(self, label: str, size: int | None) -> None:
        if size is not None and (isinstance(size, bool) or not isinstance(size, int) or size < 1):
            raise ValueError(
                f'{label}: size= must be a whole number of records, at least 1, not {size!r}; '
                "for time windows, write every='1h', and for sliding ones last='1h', every='5min'"
            )
        if size and (self.has_windows or self.ttl or self.period):
            raise ValueError(
                f'{label}: size= (count windows) cannot be combined with time windows, ttl= or a periodic emit='
            )

    def _check_windows(self, label: str, every: Duration | None, last: Duration | None, is_wanted: bool) -> None:
        if self.gap and self.last:
            raise ValueError(
                f'{label}: gap= (session windows) cannot be combined with every= or last= '
                '(tumbling and sliding windows); remove one of them'
            )
        if is_wanted and not self.has_windows:
            raise ValueError(
                f'{label}: time=, last= and late= apply only to windows; set every= (tumbling or '
                'sliding windows) or gap= (session windows) to a duration above zero'
            )
        if self.ttl and self.has_windows:
            raise ValueError(f'{label}: ttl= cannot be combined with windows, which expire by themselves')
        count = -(-self.last // self.every) if self.every else 1  # rounded up
        if count > MAX_WINDOWS:
            cause = f'{label}: last={last!r} with every={every!r} puts each record into {count:,} windows'
            raise ValueError(f'{cause}, and the limit is {MAX_WINDOWS:,}; use a longer every= or a shorter last=')
        if count > MANY_WINDOWS:
            message = warning('MANY_WINDOWS', step=label, last=repr(last), every=repr(every), count=f'{count:,}')
            warn(f'many windows in {label}', message)

    def _own_clock(self, clock: Timed, late: Duration | None) -> Timed:
        # Running results do not wait, except for sessions of built-in aggregations, which have no `merge`.
        has_builtin_sessions = bool(self.gap) and not self.reducer.steps
        clock.sorts = not self.is_running or has_builtin_sessions
        clock.was = self.was and f'the time of {self.was}'
        clock.waits_if_short = late is None and self.on_late is None
        clock.sorts_if_short = bool(self.gap or self.period) and clock.sorts
        clock.window_end = self.first_window_end
        return clock

    def first_window_end(self, time: int) -> int:
        """The watermark that closes the first of the windows of a record with this event time."""
        if self.calendar is not None:
            return self.calendar.period(time)[1]
        if self.gap:
            return time + self.gap
        return time + self.every - (time - self.origin - self.last) % self.every

    def _check_time(self, stream: Node, **options: object) -> None:
        if self.has_windows and not stream.is_timed:
            raise ValueError(
                f'{self.label}: windows need time=, the field or function that gives the event time, '
                'or a stream on which timed() was called'
            )
        if (self.ttl or self.period) and not stream.is_timed:
            option = 'ttl=' if self.ttl else 'a periodic emit='
            raise self.error(f'{self.label}: {option} needs event time; call timed() on the stream first')
        for option, value in options.items():
            if value is not None and self.clock is None:
                remedy = 'pass it to timed()' if self.has_windows else 'add time= and every= or gap='
                raise ValueError(f'{self.label}: {option}= applies only to windows with time=; {remedy}')
        if self.on_late is not None and self.has_windows and self.clock is None:
            raise self.error(f'{self.label}: on a timed stream, late records go to late() instead of on_late=')

    def attach(self) -> None:
        if self.clock is not None:
            self.clock.attach()
        super().attach()
        if not self.every:
            return
        is_daily = self.calendar is not None or self.every % DAY == 0
        for clock in _clocks_before(self.inputs[0]):
            clock.reader.limit(*self.time_range())
            if is_daily:
                zone = self.calendar.name if self.calendar else 'UTC'
                clock.reader.check_offsets(self.label, zone, self.has_local_days)

    def time_range(self) -> tuple[int, ...]:
        """The earliest and latest event time whose windows can be written; empty if any time will do."""
        if not self.every:
            return ()
        if self.calendar is not None:
            from .calendar import TIME_RANGE

            return TIME_RANGE
        with kept_bytecode():
            from .._time import window_range

        return window_range(self.every, self.last, self.origin)

    @property
    def uses_time(self) -> bool:
        return self.has_windows or bool(self.ttl or self.period)

    def names(self) -> list[str]:
        """The fields that identify a result."""
        return [*self.key.names(), *(('start', 'end') if self.has_windows else ())]

    def fields(self) -> list[str]:
        return [*self.names(), *self.reducer.names, *(['final'] if self.period else [])]

    def functions(self) -> list[Callable[..., Any]]:
        own = [fn for fn in (self.key.function, self.merge, self.on_late) if fn is not None]
        return [*self.reducer.functions(), *own]

    def steps(self) -> list[Step]:
        return list(self.reducer.steps)

    def columns(self, side: int) -> tuple[str, ...]:
        return (*super().columns(side), *self.reducer.columns())

    def signature(self) -> str:
        return f'{self.key.signature()}{self._windows_signature()}{self.reducer.signature()}'

    def _windows_signature(self) -> str:
        if self.calendar is not None:
            return f' and {self.calendar.signature()}'
        if self.gap:
            return f' and sessions with a gap of {seconds(self.gap)}'
        if not self.every:
            if self.ttl:
                return ' and a ttl'
            return f' and windows of {self.size} records' if self.size else ''
        sliding = '' if self.every == self.last else f' every {seconds(self.every)}'
        return f' and windows of {seconds(self.last)}{sliding}{self.alignment.signature()}'

    def described(self) -> dict[str, Any]:
        flags = {
            'stateful': any(step.is_stateful for step in self.reducer.steps),
            'session': self.gap,
            'running': self.is_running or self.period,
            'handlesLate': self.on_late,
            'ignoresOrder': self.reducer.ignores_order and not (self.size or self.uses_time),
            'total': not (self.is_running or self.uses_time or self.size),
        }
        return {
            'kind': self.kind,
            'key': self.key.fields,
            'names': self.names(),
            'fields': self.fields(),
            'columns': (*self.columns(0), *(self.clock.columns(0) if self.clock else ())),
            'window': self.has_windows,
            **{flag: True for flag, value in flags.items() if value},
        }


def _period(label: str, emit: Duration) -> int:
    if emit in ('end', 'each'):
        return 0
    try:
        return microseconds(label, 'emit', emit, is_positive=True)
    except ValueError:
        raise ValueError(f"{label}: emit= must be 'end' or 'each', or a duration such as '10s', not {emit!r}") from None


def _calendar(
    label: str, every: Duration | None, last: Duration | None, zone: str | None, offset: Duration | None
) -> Calendar | None:
    durations = every, last, offset
    has_months_or_years = any(isinstance(duration, str) and duration.endswith(('mo', 'y')) for duration in durations)
    if zone is None and not has_months_or_years:
        return None
    if every is None:
        raise ValueError(f"{label}: calendar windows need every=, as in every='1d', zone='Europe/Berlin'")
    with kept_bytecode():
        from .calendar import Calendar

    return Calendar(label, every, last, zone, offset)


def _clocks_before(node: Node) -> list[Timed]:
    """The steps that assign the event times of the node's output."""
    if isinstance(node, Timed):
        return [node]
    clocks = []
    for upstream in node.inputs:
        if upstream.is_timed:
            clocks += _clocks_before(upstream)
    return clocks
