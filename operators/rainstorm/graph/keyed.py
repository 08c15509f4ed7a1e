"""The keyed steps `join`, `process` and `unique`."""

from __future__ import annotations

from .._bytecode import kept_bytecode
from .._callables import GENERATOR, Inspection
from .._steps import Step
from .alignment import Alignment, signed_microseconds
from .initial import InitialState
from .keys import Key
from .nodes import Node, label_of
from .time import microseconds, seconds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from .._time import Duration
    from .keys import KeyOption

# The inputs of a join. At equal times, `other` comes first.
OTHER, MAIN = 0, 1


class Join(Node):
    """`method` is 'lookup', 'interval', 'window' or 'latest'."""

    kind = 'join'
    is_stateful = True

    def __init__(
        self,
        stream: Node,
        other: Node,
        fn: Callable[..., Any],
        key: KeyOption,
        other_key: KeyOption,
        before: Duration | None,
        after: Duration | None,
        every: Duration | None,
        latest: bool,
        name: str | None,
        was: str | None,
        reload: Duration | None = None,
        offset: Duration | None = None,
    ) -> None:
        self.step = Step(fn)
        label = self.step.name = label_of(fn, self.step.name if name is None else name)
        super().__init__(label, [other, stream])
        if key is None:
            raise self.error(f'{label}: a join needs key=; to pair all records, use key=lambda record: 0')
        with kept_bytecode():
            from .join_keys import Grouping, JoinKey

        self.grouping = Grouping(label)
        self.keys = [JoinKey(one, label, self.grouping) for one in (key if other_key is None else other_key, key)]
        if len({len(one.fields) for one in self.keys if one.fields}) > 1:
            raise self.error(f'{label}: key= and other_key= must name the same number of fields')
        self.was = was
        self.before = signed_microseconds(before)
        self.after = signed_microseconds(after)
        self.every = microseconds(label, 'every', every, is_positive=True)
        self.alignment = Alignment(label, every, offset)
        self.has_age_limit = before is not None
        has_bounds = before is not None or after is not None
        if self.every and (has_bounds or latest) or latest and after is not None:
            raise self.error(f'{label}: use before= and after=, or every=, or latest=True with an optional before=')
        if latest and self.before < 0:
            raise self.error(f'{label}: with latest=True, before= is an age limit and cannot be negative')
        if self.before + self.after < 0:
            raise self.error(
                f'{label}: the interval is empty, because it begins at t - before= ({seconds(self.before)}) and ends '
                f"at t + after= ({seconds(self.after)}); for older records only, write before='1h', after='-5min'"
            )
        self.method = 'latest' if latest else 'window' if self.every else 'interval' if has_bounds else 'lookup'
        self.reload = microseconds(label, 'reload', reload, is_positive=True)
        if self.reload and self.uses_time:
            raise self.error(f'{label}: reload= is for a lookup table; remove it, or the options of a join by time')
        defaults = Inspection(fn).defaults
        self.is_left, self.is_outer = 1 in defaults, 0 in defaults
        self.defaults = defaults.get(1), defaults.get(0)  # by input
        if self.is_outer and latest:
            raise self.error(f'{label}: latest=True cannot be an outer join; remove the default of the first parameter')
        if self.uses_time and not (stream.is_timed and other.is_timed):
            which = 'the other stream' if stream.is_timed else 'this stream' if other.is_timed else 'both streams'
            raise self.error(f'{label}: a join by time needs event time; call timed() on {which} first')
        # An outer lookup join emits unmatched records at the end of the input.
        self.is_timed = stream.is_timed and (self.uses_time or not self.is_outer)

    @property
    def uses_time(self) -> bool:
        return self.method != 'lookup'

    def described(self) -> dict[str, Any]:
        return {**super().described(), **({'isAsOf': True} if self.method == 'latest' else {})}

    def functions(self) -> list[Callable[..., Any]]:
        return [self.step.fn, *super().functions()]

    def steps(self) -> list[Step]:
        return [self.step]

    def signature(self) -> str:
        bounds = {
            'lookup': 'a lookup',
            'latest': 'the latest record',
            'window': f'windows of {seconds(self.every)}{self.alignment.signature()}',
            'interval': f'an interval from {seconds(self.before)} before to {seconds(self.after)} after',
        }
        kind = 'an outer' if self.is_outer else 'a left' if self.is_left else 'an inner'
        other, main = (key.signature() for key in self.keys)
        return f'{kind} join of {main} to {other} by {bounds[self.method]}'

    def unbounded_error(self) -> Exception:
        return self.error(
            f'{self.label} would wait forever for the end of the other stream, which follows its source; '
            'call timed() on both streams and add before=, after=, every= or latest=True'
        )


class Process(Node):
    kind = 'process'
    is_stateful = True

    def __init__(
        self,
        stream: Node,
        fn: Callable[..., Any],
        key: KeyOption,
        on_timer: Callable[..., Any] | None,
        ttl: Duration | None,
        name: str | None,
        was: str | None,
        version: int = 1,
        upgrade: Callable[[Any, int], Any] | None = None,
        repeatable: bool = True,
    ) -> None:
        self.step = Step(fn)
        self.step.kind = 'aggregate'  # its second parameter is state that the runtime manages
        label = self.step.name = label_of(fn, name)
        super().__init__(label, [stream])
        self.keys = [Key(key, label)]
        self.initial = InitialState(fn, label, 'yield its results, and return the new state')
        self.is_repeatable = repeatable
        self.on_timer = None if on_timer is None else Step(on_timer)
        self.ttl = microseconds(label, 'ttl', ttl, is_positive=True)
        self.was = was
        self.set_version(version, upgrade)
        if self.on_timer is not None:
            self.on_timer.kind = 'aggregate'
        if not any(step.flags & GENERATOR for step in self.steps()):
            raise self.error(f'{label} never yields, so it has no results; yield results, and return the new state')
        if self.uses_time and not self.is_timed:
            option = 'on_timer' if on_timer else 'ttl'
            raise self.error(f'{label}: {option}= needs event time; call timed() on the stream first')

    @property
    def uses_time(self) -> bool:
        return self.on_timer is not None or bool(self.ttl)

    def functions(self) -> list[Callable[..., Any]]:
        return [*(step.fn for step in self.steps()), *super().functions()]

    def steps(self) -> list[Step]:
        return [self.step] if self.on_timer is None else [self.step, self.on_timer]

    def signature(self) -> str:
        return f'a process step with {self.keys[0].signature()}'


class Unique(Node):
    kind = 'unique'
    is_stateful = True

    def __init__(self, stream: Node, key: KeyOption, ttl: Duration | None, name: str | None, was: str | None) -> None:
        super().__init__(name or 'unique', [stream])
        if key is None:
            raise self.error('unique() needs a key: a field name, a list of names or a function')
        self.keys = [Key(key, self.label)]
        self.ttl = microseconds(self.label, 'ttl', ttl, is_positive=True)
        self.was = was
        if self.ttl and not self.is_timed:
            raise self.error(f'{self.label}: ttl= needs event time; call timed() on the stream first')

    @property
    def uses_time(self) -> bool:
        return bool(self.ttl)

    def signature(self) -> str:
        return f'unique records by {self.keys[0].signature()}{" and a ttl" if self.ttl else ""}'
