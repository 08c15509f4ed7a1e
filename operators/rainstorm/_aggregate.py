"""What an aggregate is: the options of its decorator, checked when the file is read."""
from __future__ import annotations

from ._bytecode import kept_bytecode
from ._copies import copy_of
from ._key_clashes import KeyClashes
from ._steps import Step, code_of, dictionary, write_fields
from ._warnings import warn

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from ._loop import Loop
    from ._steps import Field
    from ._time import Duration, TimeReader

FLAT = frozenset((int, float, str, bool, bytes, type(None)))
EMPTY = frozenset((dict, list, set))
MISSING = object()
# Microseconds from 1970, which began on a Thursday, to its first Monday: there windows of weeks begin.
MONDAY = 4 * 86400 * 1_000_000
# Sliding windows per record. Each costs about 300 bytes and a call of the function for every record.
MAX_WINDOWS = 1_000_000
MANY_WINDOWS = 10_000
CACHED_TIMES = frozenset((str, int))


class Aggregate(Step):
    """`fn(record, state)` gives the new state of the record's key."""

    kind = 'aggregate'

    def __init__(self, fn: Callable[..., Any], *, key: None | Field | Sequence[str] = None,
                 time: Field | None = None, time_format: str | None = None, every: Duration | None = None,
                 last: Duration | None = None, gap: Duration | None = None,
                 late: Duration | None = None, emit: str = 'end',
                 merge: Callable[[Any, Any], Any] | None = None,
                 on_late: Callable[[Any], object] | None = None, stateful: bool = False) -> None:
        super().__init__(fn, stateful)
        self.key = key if callable(key) or key is None else (key,) if isinstance(key, str) else tuple(key)
        self.time = (time,) if isinstance(time, str) else time
        self.clashes = KeyClashes(self.name)
        self.merge = merge
        self.on_late = on_late
        self.is_running = emit == 'each'
        self.says_late = late is not None or on_late is not None
        if emit not in ('end', 'each'):
            raise ValueError(f"{self.name}: emit= must be 'end' or 'each', not {emit!r}")
        self.start = start_of(fn, self.name)
        self.every, self.last, self.gap, self.late = self.windows(every, last, gap, late)
        self.origin = MONDAY if isinstance(every, str) and every.endswith('w') else 0
        if self.has_windows:
            self.limit_windows(every, last)
            self.time_reader = self.reader_of(time_format)
        elif time_format is not None:
            raise ValueError(f'{self.name}: time_format= applies only to windows; add time= and every= or gap=')
        names = [*self.names(), self.name]
        if len(set(names)) < len(names):
            other = 'the function' if names.count(self.name) > 1 else 'the key'
            raise ValueError(f"the results of {self.name} would have two fields with the same name "
                             f"({', '.join(names)}); rename {other}")

    @property
    def has_windows(self) -> bool:
        return bool(self.every or self.gap)

    def windows(self, *lengths: Duration | None) -> tuple[int, int, int, int]:
        """`every`, `last`, `gap` and `late` in microseconds; 0 for none."""
        if lengths == (None,) * 4 and self.time is None:
            return 0, 0, 0, 0
        with kept_bytecode():
            from ._time import duration

        every, last, gap, late = (0 if length is None else duration(length) for length in lengths)
        if min(every, last, gap) < 0:
            raise ValueError(f'{self.name}: every=, last= and gap= cannot be negative')
        if gap and (every or last):
            raise ValueError(f'{self.name}: gap= (session windows) cannot be combined with every= or last= '
                             '(tumbling and sliding windows); remove one of them')
        if not gap and not every:
            raise ValueError(f'{self.name}: time=, last= and late= apply only to windows; set every= (tumbling or '
                             'sliding windows) or gap= (session windows) to a duration above zero')
        if self.time is None:
            raise ValueError(f'{self.name}: windows need time=, the field or function that gives the event time')
        return every, last or every, gap, late

    def limit_windows(self, every: Duration | None, last: Duration | None) -> None:
        count = -(-self.last // self.every) if self.every else 1
        cause = f'{self.name}: last={last!r} with every={every!r} puts each record into {count:,} windows'
        if count > MAX_WINDOWS:
            raise ValueError(f'{cause}, and the limit is {MAX_WINDOWS:,}; use a longer every= or a shorter last=')
        if count > MANY_WINDOWS:
            warn(f'many windows in {self.name}',
                 f'{cause}, which is slow and needs a lot of memory; consider a longer every= or a shorter last=')

    def reader_of(self, time_format: str | None) -> TimeReader:
        from ._time import TimeReader, window_range

        limits = window_range(self.every, self.last, self.origin) if self.every else ()
        return TimeReader(self.name, time_format, *limits)

    def key_names(self) -> tuple[str, ...]:
        """What the key is called in results."""
        if self.key is None:
            return ()
        if isinstance(self.key, tuple):
            return self.key
        name = getattr(self.key, '__name__', 'key')
        return ('key' if name == '<lambda>' else name,)

    def names(self) -> list[str]:
        """The fields that tell results apart."""
        return [*self.key_names(), *(('start', 'end') if self.has_windows else ())]

    def described(self) -> dict[str, Any]:
        return {**super().described(), 'key': self.key if isinstance(self.key, tuple) else None,
                'names': self.names(), 'columns': self.columns(), 'window': self.has_windows}

    def functions(self) -> list[Callable[..., Any]]:
        return [fn for fn in (self.fn, self.key, self.time, self.merge, self.on_late) if callable(fn)]

    def keeps_failures(self) -> bool:
        """Whether a record may have had an effect when the function raises: on a mutable state, or on the watermark."""
        return self.has_windows or self.start is None or not is_constant(self.start)

    def columns(self) -> tuple[str, ...]:
        """The columns that a table must have, so that this works at all."""
        return tuple(name for names in (self.key, self.time) if isinstance(names, tuple) for name in names)

    # -- what the loops say ----------------------------------------------------------------------------------------

    def write_key(self, loop: Loop, is_row: bool) -> None:
        role = f'the key of {self.name}'
        if self.key is None:
            loop.add('k = None')
        elif isinstance(self.key, tuple):
            write_fields(loop, 'k', self.key, is_row, role)
        else:
            loop.add(f'k = {loop.call(self.key)}', role)

    def write_time(self, loop: Loop, is_row: bool) -> None:
        role = f'the time of {self.name}'
        if isinstance(self.time, tuple):
            write_fields(loop, 't', self.time, is_row, role)
        else:
            loop.add(f't = {loop.call(self.time)}', role)
        cached, read = loop.bind(self.time_reader.cached), loop.bind(self.time_reader.read)
        if is_row and isinstance(self.time, tuple):
            loop.add(f't = {cached}(t)', role)
        else:
            loop.add(f't = {cached}(t) if {loop.bind(type)}(t) in {loop.bind(CACHED_TIMES)} else {read}(t)', role)

    def window_start(self) -> str:
        """The expression for the start of the newest window that has the time `t`."""
        every = self.every
        return f't - (t - {self.origin}) % {every}' if self.origin else f't // {every} * {every}'

    def write_find(self, loop: Loop, recall: str = '', has_string_keys: bool = False) -> None:
        """`s` becomes the state of key `k`: what `get` knows, `recall` if that is given, or the start.

        A key with NaN in it is never found, so only keys that are not found are made canonical.
        """
        missing = loop.bind(MISSING)
        start = loop.bind(self.start) if not recall and is_constant(self.start) else None
        if start and has_string_keys:
            loop.add(f's = get(k, {start})')
            return
        new = recall or start or f'{loop.bind(self.begin)}()'
        loop.add(f's = get(k, {missing})')
        loop.enter(f'if s is {missing}:')
        if not has_string_keys:
            loop.enter(f'if {loop.bind(type)}(k) not in {loop.bind(self.clashes.skipped)}:')
            loop.add(f'k = {loop.bind(self.clashes.add)}(k)', f'the key of {self.name}')
            loop.add(f's = get(k, {missing})')
            loop.leave()
            new = f'{new} if s is {missing} else s'
        loop.add(f's = {new}')
        loop.leave()

    def write_fold(self, loop: Loop, *bounds: str) -> None:
        """The state `s` takes the record in; `state` keeps it under the key `k`.

        A function may change a list, dictionary or set in place and return nothing.
        """
        fold = loop.call(self.fn, 's')
        if self.start is None:
            loop.add(f's = {fold}', self.name)
        elif is_constant(self.start):
            loop.add(f's = {fold}', self.name)
            loop.add('if s is None:')
            loop.add(f'    {loop.bind(self.forgot)}()', self.name)
        else:
            loop.add(f'new = {fold}', self.name)
            loop.add('if new is not None:')
            loop.add('    s = new')
        loop.add('state[k] = s')
        if self.is_running:
            snapshot = f's if {loop.bind(type)}(s) in {loop.bind(FLAT)} else {loop.bind(copy_of)}(s)'
            loop.give(self.result(f'({snapshot})', *bounds))

    def result(self, value: str, start: str = '', end: str = '') -> dict[str, str]:
        """The expressions of a result's fields, from the key `k`, a state and the bounds of its window."""
        names = self.key_names()
        fields = {name: f'k[{place}]' if len(names) > 1 else 'k' for place, name in enumerate(names)}
        if self.has_windows:
            fields.update(start=start, end=end)
        return {**fields, self.name: value}

    def result_maker(self) -> Callable[..., dict[str, Any]]:
        """result(key, state, start, end)"""
        made: Callable[..., dict[str, Any]] = eval(f"lambda k, s, a='', b='': {dictionary(self.result('s', 'a', 'b'))}")
        return made

    def begin(self) -> Any:
        """The state of a new key."""
        return self.start if is_constant(self.start) else beginner(self.start)()

    def fold(self, record: Any, state: Any) -> Any:
        """What `write_fold` writes, as a call."""
        new = self.fn(record, state)
        if new is not None or self.start is None:
            return new
        if is_constant(self.start):
            self.forgot()
        return state

    def forgot(self) -> None:
        raise TypeError(f'{self.name} returned None; it must return the new state')


def start_of(fn: Any, name: str) -> Any:
    """The default of the second parameter: what the state is before the first record."""
    code = code_of(fn)
    if code is not None:
        place = 1 + hasattr(fn, '__self__') - (code.co_argcount - len(fn.__defaults__ or ()))
        if place >= 0 and fn.__defaults__ and place < len(fn.__defaults__):
            return fn.__defaults__[place]
    raise TypeError(f'{name} needs a second parameter whose default value is the initial state, '
                    f'as in def {name}(record, total=0)')


def is_constant(value: Any) -> bool:
    """Whether nobody can change `value`, so that all keys may begin with the same one."""
    if type(value) in (tuple, frozenset):
        return all(map(is_constant, value))
    return type(value) in FLAT


def beginner(start: Any) -> Callable[[], Any]:
    if type(start) in EMPTY and not start:
        kind: Callable[[], Any] = type(start)
        return kind
    from copy import deepcopy
    from functools import partial

    return partial(deepcopy, start)
