"""What can be done with records, and how each of it is written into a loop."""
from __future__ import annotations

from ._callables import ASYNC, Inspection
from ._callables import GENERATOR as GENERATOR
from ._callables import name_of as name_of
from ._rows import is_attribute

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any, Union

    from ._loop import Loop
    from .graph.dropped_updates import DeletionRule

    Field = Union[str, Callable[[Any], Any]]

# In tracebacks the file of loops (`_loop.py`). That module is loaded when a loop is written: a short run waits for others.
LOOP_FILE = '<rainstorm>'


def undecorated(fn: Any) -> Any:
    while hasattr(fn, '__wrapped__'):
        fn = fn.__wrapped__
    return fn


class Step:
    """One function of the user."""

    kind = 'transform'
    allows_async = False
    keeps_records = False  # its results have the columns and types of its records

    def __init__(self, fn: Callable[..., Any], stateful: bool = False) -> None:
        if not callable(fn):
            raise TypeError(f'a step must be a function, not {fn!r}')
        self.fn = fn
        self.is_stateful = stateful
        self.name = name_of(fn)
        found = Inspection(fn)
        self.flags = found.flags
        if found.own_flags & ASYNC and not self.allows_async:
            raise TypeError(f'{found.name} is an async function, which only filter, transform and batch accept; define it with def, and move the slow call to a step before it')

    def described(self) -> dict[str, Any]:
        """What the engine is told."""
        return {'name': self.name, 'kind': self.kind, **({'stateful': True} if self.is_stateful else {})}

    def functions(self) -> list[Callable[..., Any]]:
        """All of the user's functions that the step calls."""
        return [self.fn]


class Filter(Step):
    kind = 'filter'
    keeps_records = True

    def write(self, loop: Loop) -> None:
        test = loop.inlined(self.fn, ()) or loop.keep_call(self.fn, loop.test(self.fn), self.name)
        loop.drop(f'if {test}:', self.name)


class Transform(Step):
    """One result, or none, for each record."""

    def write(self, loop: Loop) -> None:
        loop.transform(self.fn, self.name)


class Spread(Step):
    """Any number of results for each record: a generator function. They count when it has come to its end."""


class Batch(Step):
    """Results for a list of records."""

    kind = 'batch'
    deletion_rule: DeletionRule | None = None  # if it precedes a copy of a table

    def __init__(self, fn: Callable[..., Any], size: int | None, stateful: bool = False) -> None:
        super().__init__(fn, stateful)
        if isinstance(size, str):
            raise TypeError(f'{self.name}: size= must be a number of records, not {size!r}')
        if size is not None and size < 1:
            raise ValueError(f'{self.name}: size= must be at least 1')
        self.size = size


def dictionary(fields: dict[str, str]) -> str:
    """The text that makes one, from the texts of its values."""
    return f"{{{', '.join(f'{name!r}: {value}' for name, value in fields.items())}}}"


def find(record: Any, name: str) -> Any:
    """`geo.country`: the member of that very name, otherwise `country` inside `geo`."""
    if name in record:
        return record[name]
    while '.' in name:
        outer, name = name.split('.', 1)
        record = record[outer]
        if isinstance(record, dict) and name in record:
            break
    return record[name]


def write_fields(loop: Loop, target: str, names: Sequence[str], is_row: bool, role: str) -> None:
    """`target` becomes the field of that name, or a tuple of several.

    A row has attributes. Of other records, dictionaries are tried first, then objects with attributes.
    """
    if isinstance(loop.form, dict) and all(name in loop.form for name in names):
        loop.add(f"{target} = {', '.join(loop.form[name] for name in names)}")
        return
    x = loop.record
    attributes = ', '.join(f'{x}.{name}' for name in names)
    if is_row and all(map(is_attribute, names)):
        loop.add(f'{target} = {attributes}', role)
        return
    finder = loop.bind(find) if any('.' in name for name in names) else ''
    items = [f'{finder}({x}, {name!r})' if '.' in name and not is_row else f'{x}[{name!r}]' for name in names]
    if is_row or not all(map(is_attribute, names)):
        loop.add(f"{target} = {', '.join(items)}", role)
        return
    loop.add('try:')
    loop.add(f"    {target} = {', '.join(items)}", role)
    loop.add('except TypeError:')
    loop.add(f'    {target} = {attributes}', role)
