"""The `aggregate` step: totals, tumbling and sliding windows, and sessions."""

from __future__ import annotations

from .._bytecode import kept_bytecode
from .._steps import Step
from .._warnings import warn
from .initial import InitialState
from .keys import Key
from .nodes import Node, label_of
from .time import Timed, microseconds, seconds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from .._steps import Field
    from .._time import Duration
    from .keys import KeyOption

# Microseconds from 1970, which began on a Thursday, to its first Monday, where weekly windows begin.
MONDAY = 4 * 86400 * 1_000_000
# Sliding windows per record. Each costs about 300 bytes and a call of the function for every record.
MAX_WINDOWS = 1_000_000
MANY_WINDOWS = 10_000


class Aggregate(Node):
    """`fn(record, state)` returns the new state of the record's key. Lengths are in microseconds; 0 means none."""

    kind = 'aggregate'
    is_stateful = True

    def __init__(
        self,
        stream: Node,
        fn: Callable[..., Any],
        *,
        key: KeyOption = None,
        time: Field | None = None,
        time_format: str | None = None,
        every: Duration | None = None,
        last: Duration | None = None,
        gap: Duration | None = None,
        late: Duration | None = None,
        idle: Duration | None = None,
        ttl: Duration | None = None,
        emit: str = 'end',
        merge: Callable[[Any, Any], Any] | None = None,
        on_late: Callable[[Any], object] | None = None,
        stateful: bool = False,
        name: str | None = None,
        was: str | None = None,
    ) -> None:
        self.step = Step(fn, stateful)
        self.step.kind = 'aggregate'
        label = self.step.name = label_of(fn, name)
        if emit not in ('end', 'each'):
            raise ValueError(f"{label}: emit= must be 'end' or 'each', not {emit!r}")
        self.fn, self.merge, self.on_late, self.was = fn, merge, on_late, was
        self.key = Key(key, label)
        self.keys = [self.key]
        self.initial = InitialState(fn, label)
        self.is_running = emit == 'each'
        self.every = microseconds(label, 'every', every)
        self.last = microseconds(label, 'last', last) or self.every
        self.gap = microseconds(label, 'gap', gap)
        self.ttl = microseconds(label, 'ttl', ttl, is_positive=True)
        self.origin = MONDAY if isinstance(every, str) and every.endswith('w') else 0
        self.has_windows = bool(self.every or self.gap)
        self._check_windows(label, every, last, (time, every, last, gap, late, idle) != (None,) * 6)
        self.clock: Timed | None = None
        if time is not None:
            stream = self.clock = self._own_clock(stream, label, time, time_format, late, idle)
        super().__init__(label, [stream])
        self._check_time(stream, time_format=time_format, late=late, idle=idle)
        # Running results of a stream that is not sorted have no event time.
        self.is_timed = stream.is_timed and self.clock is None if self.is_running else self.uses_time
        names = [*self.names(), label]
        if len(set(names)) < len(names):
            other = 'the function' if names.count(label) > 1 else 'the key'
            raise ValueError(
                f'the results of {label} would have two fields with the same name ({", ".join(names)}); rename {other}'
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
        count = -(-self.last // self.every) if self.every else 1
        cause = f'{label}: last={last!r} with every={every!r} puts each record into {count:,} windows'
        if count > MAX_WINDOWS:
            raise ValueError(f'{cause}, and the limit is {MAX_WINDOWS:,}; use a longer every= or a shorter last=')
        if count > MANY_WINDOWS:
            warn(
                f'many windows in {label}',
                f'{cause}, which is slow and needs a lot of memory; consider a longer every= or a shorter last=',
            )

    def _own_clock(
        self, stream: Node, label: str, time: Field, pattern: str | None, late: Duration | None, idle: Duration | None
    ) -> Timed:
        clock = Timed(stream, time, late, idle, pattern, owner=label, limits=self.time_range())
        clock.sorts = not self.is_running  # running results must not wait
        clock.waits_if_short = late is None and self.on_late is None
        clock.sorts_if_short = bool(self.gap) and not self.is_running
        return clock

    def _check_time(self, stream: Node, **options: object) -> None:
        if self.has_windows and not stream.is_timed:
            raise ValueError(
                f'{self.label}: windows need time=, the field or function that gives the event time, '
                'or a stream on which timed() was called'
            )
        if self.ttl and not stream.is_timed:
            raise self.error(f'{self.label}: ttl= needs event time; call timed() on the stream first')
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

    def time_range(self) -> tuple[int, ...]:
        """The earliest and latest event time whose windows can be written; empty if any time will do."""
        if not self.every:
            return ()
        with kept_bytecode():
            from .._time import window_range

        return window_range(self.every, self.last, self.origin)

    @property
    def uses_time(self) -> bool:
        return self.has_windows or bool(self.ttl)

    def names(self) -> list[str]:
        """The fields that identify a result."""
        return [*self.key.names(), *(('start', 'end') if self.has_windows else ())]

    def keeps_failures(self) -> bool:
        """Whether a record may have had an effect when the function raises: on mutable state or on the watermark."""
        return self.has_windows or self.initial.value is None or not self.initial.is_constant

    def functions(self) -> list[Callable[..., Any]]:
        return [fn for fn in (self.fn, self.key.function, self.merge, self.on_late) if fn is not None]

    def steps(self) -> list[Step]:
        return [self.step]

    def signature(self) -> str:
        key = self.key.signature()
        if self.gap:
            return f'{key} and sessions with a gap of {seconds(self.gap)}'
        if not self.every:
            return f'{key} and a ttl' if self.ttl else key
        sliding = '' if self.every == self.last else f' every {seconds(self.every)}'
        return f'{key} and windows of {seconds(self.last)}{sliding}{" from Monday" if self.origin else ""}'

    def described(self) -> dict[str, Any]:
        flags = {'session': self.gap, 'running': self.is_running, 'handlesLate': self.on_late}
        return {
            **self.step.described(),
            'key': self.key.fields,
            'names': self.names(),
            'columns': (*self.columns(0), *(self.clock.columns(0) if self.clock else ())),
            'window': self.has_windows,
            **{flag: True for flag, value in flags.items() if value},
        }
