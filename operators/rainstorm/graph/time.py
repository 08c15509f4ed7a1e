"""Event time: the `timed` step and its stream of late records."""

from __future__ import annotations

from .._bytecode import kept_bytecode
from .._steps import write_fields
from .nodes import Node

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from .._loop import Loop
    from .._steps import Field
    from .._time import Duration


class Arrival:
    """The type of `rainstorm.ARRIVAL`."""

    def __repr__(self) -> str:
        return 'rainstorm.ARRIVAL'


ARRIVAL = Arrival()
# The default of `ahead`. A day also covers local times that are read as UTC.
AHEAD_MICROSECONDS = 86_400_000_000


def microseconds(step: str, option: str, value: Duration | None, is_positive: bool = False) -> int:
    """The length of a duration option; 0 if it is not set."""
    if value is None:
        return 0
    with kept_bytecode():
        from .._time import duration

    length = duration(value)
    if length < 0 or is_positive and length == 0:
        raise ValueError(f'{step}: {option}= {"must be above zero" if is_positive else "cannot be negative"}')
    return length


def seconds(length: int) -> str:
    return f'{length / 1_000_000:.15g} s'


class Timed(Node):
    """Assigns event times and a watermark, and sorts the stream.

    `owner` is the name of an aggregate that was given `time=`. Such a node is hidden and rejects no record: the
    aggregate counts a record as long as its window is open.
    """

    PROLOGUE = "g, u = '', None"
    kind = 'timed'
    is_stateful = True

    def __init__(
        self,
        stream: Node,
        time: Field | Arrival,
        late: Duration | None,
        idle: Duration | None,
        time_format: str | None,
        time_zone: str | None = None,
        name: str | None = None,
        owner: str | None = None,
        skip_idle: Duration | None = None,
        ahead: Duration | None = None,
    ) -> None:
        super().__init__(f'the time of {owner}' if owner else name or 'timed', [stream])
        with kept_bytecode():
            from .._time import TimeReader

        self.step = owner or self.label
        if not (isinstance(time, (str, Arrival)) or callable(time)):
            raise TypeError(
                f'{self.step}: the time must be a field name, a function or rainstorm.ARRIVAL, not {time!r}'
            )
        self.time = time
        self.is_timed = True
        self.is_hidden = owner is not None
        self.late = microseconds(self.step, 'late', late)
        self.has_late = late is not None  # the user has accepted that later records are left out
        self.idle = microseconds(self.step, 'idle', idle, is_positive=True)
        self.skip_idle = microseconds(self.step, 'skip_idle', skip_idle, is_positive=True)
        self.ahead = microseconds(self.step, 'ahead', ahead, is_positive=True)
        if self.skip_idle and not self.ahead:  # a split in the future would take over whenever the others are silent
            self.ahead = AHEAD_MICROSECONDS
        if self.skip_idle and self.follows_wall_clock:
            other = 'idle=' if self.idle else 'rainstorm.ARRIVAL'
            raise ValueError(f'{self.step}: skip_idle= never moves time by the clock, and {other} does; remove one')
        self.reader = TimeReader(self.step, time_format, time_zone=time_zone)
        self.window_end: Callable[[int], int] | None = None  # see `Aggregate.first_window_end`, if it has an owner
        self.sorts = True
        self.needs_file_order = False  # its source must read one file after the other
        self.waits_if_short = False  # the watermark stands still until the end of a short input
        self.sorts_if_short = False
        self.history: Node | None = None  # its last input, if that is in any order (`runtime/history_clock.py`)
        self.history_key: tuple[str, ...] = ()

    def set_history(self, history: Node, key: Sequence[str]) -> None:
        """`history` is an earlier node, which becomes a second input, or the stream itself."""
        if self.time is ARRIVAL:
            raise ValueError(f'{self.step}: a history has no arrival times; use a field of the records as the time')
        self.history = history
        self.history_key = tuple(key)
        if history is not self.inputs[0]:
            self.inputs.append(history)

    def signature(self) -> str:
        if self.history is None:
            return self.kind
        return f'a history with the key ({", ".join(self.history_key)})' if self.history_key else 'a history'

    def described(self) -> dict[str, Any]:
        flags = {'hasHistory': self.history or self.sorts_finished_input, 'byArrival': self.time is ARRIVAL}
        return {**super().described(), **{flag: True for flag, value in flags.items() if value}}

    @property
    def accepts_any_order(self) -> bool:
        """Whether its watermark waits for the end of a scheduled run."""
        if self.is_hidden:
            return self.waits_if_short
        return not (self.has_late or self.history or self.time is ARRIVAL)

    @property
    def sorts_finished_input(self) -> bool:
        """See `runtime/input_sorter.py`. An aggregate's own clock has `waits_if_short` instead."""
        return self.accepts_any_order and not self.is_hidden

    @property
    def follows_wall_clock(self) -> bool:
        """Whether its watermark moves while all its inputs are silent."""
        return bool(self.idle) or self.time is ARRIVAL

    @property
    def needs_ticks(self) -> bool:
        return self.follows_wall_clock or bool(self.skip_idle)

    def functions(self) -> list[Callable[..., Any]]:
        return [self.time] if callable(self.time) else []

    def columns(self, side: int) -> tuple[str, ...]:
        return (self.time, *self.history_key) if isinstance(self.time, str) else self.history_key

    def write(self, loop: Loop, is_row: bool) -> None:
        """Add the lines that assign the event time to `t`, in microseconds. The loop must begin with `PROLOGUE`.

        The generated code runs for every record, so it avoids parsing. A plain integer is multiplied by its unit.
        A string is cut into a *head*, which nearby times share, and an *ending*, and their cached values are added.
        """
        from ..formats.time_parts import ENDING, HEAD

        role = f'the time of {self.step}'
        if isinstance(self.time, Arrival):
            loop.add('t = 0')
            return
        if isinstance(self.time, str):
            write_fields(loop, 't', (self.time,), is_row, role)
        else:
            loop.add(f't = {loop.call(self.time)}', role)
        reader = self.reader
        kind = loop.bind(type)
        cached = loop.bind(reader.cached)
        heads = loop.bind(reader.parts.heads)
        endings = reader.parts.endings
        loop.add(f'if {kind}(t) is not {loop.bind(str)}:')
        loop.add(f'    if {kind}(t) is not {loop.bind(int)}: t = {loop.bind(reader.read)}(t)', role)
        for low, high, unit in reader.plain_numbers():
            loop.add(f'    elif {low} <= t < {high}: t *= {unit}')
        loop.add(f'    else: t = {cached}(t)', role)
        # `u` and `e` are the previous text and its value.
        loop.add(f'elif not {heads}:')
        loop.add(f'    if t != u: e, u = {cached}(t), t', role)
        loop.add('    t = e')
        # `g` and `h` are the head of an earlier time and its value. Most times have that of the previous one.
        loop.add(f'elif (x := t.removeprefix(g)) != t and (x := {loop.bind(endings.get)}(x)) is not None:')
        loop.add('    t = h + x')
        loop.add(f'elif (y := {heads}.get(f := t[{loop.bind(HEAD)}])) is not None and (')
        loop.add(f'        x := {loop.bind(endings.get)}(t[{loop.bind(ENDING)}])) is not None:')
        loop.add('    g, h, t = f, y, y + x')
        loop.add('else:')
        loop.add(f'    t = {cached}(t)', role)


class Late(Node):
    """The records that a `Timed` node rejects."""

    kind = 'late'
    is_hidden = True

    def __init__(self, timed: Timed) -> None:
        super().__init__(f'late records of {timed.label}', [timed])
        self.is_timed = False
