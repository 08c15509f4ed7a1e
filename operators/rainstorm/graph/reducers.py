"""How an aggregate folds records into a state and turns the state into result fields."""

from __future__ import annotations

from .._steps import Step
from ..state.copies import copy_of
from .initial import FLAT, InitialState

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from .._loop import Loop
    from ..state.growing import Deltas


class Reducer:
    names: tuple[str, ...]  # of the result fields
    constant: tuple[Any, ...] = ()  # the initial state, if all keys can share it
    deltas: Deltas | None = None
    steps: tuple[Step, ...] = ()
    changes_records = False
    ignores_order = False  # the final state is the same in any order of the records

    def new(self) -> Any:
        raise NotImplementedError

    def fold(self, record: Any, state: Any) -> Any:
        """The new state."""
        raise NotImplementedError

    def write(self, loop: Loop, is_row: bool) -> None:
        """Add lines that do the same to the state `s`."""
        raise NotImplementedError

    def fields(self, bind: Callable[[Any], str], is_open: bool) -> dict[str, str]:
        """The expressions of the result fields, from the state `s`. An open state will change later."""
        raise NotImplementedError

    def functions(self) -> list[Callable[..., Any]]:
        return [step.fn for step in self.steps]

    def columns(self) -> tuple[str, ...]:
        return ()

    def signature(self) -> str:
        return ''


class FunctionReducer(Reducer):
    """The user's `fn(record, state=initial)`."""

    changes_records = True

    def __init__(self, fn: Callable[..., Any], label: str, stateful: bool) -> None:
        step = Step(fn, stateful)
        step.kind, step.name = 'aggregate', label
        self.fn, self.label, self.steps, self.names = fn, label, (step,), (label,)
        self.initial = InitialState(fn, label)
        self.constant = (self.initial.value,) if self.initial.is_constant else ()

    def new(self) -> Any:
        return self.initial.new()

    def fold(self, record: Any, state: Any) -> Any:
        return self.initial.next(state, self.fn(record, state))

    def write(self, loop: Loop, is_row: bool) -> None:
        self.write_result(loop, loop.call(self.fn, 's'))

    def write_result(self, loop: Loop, call: str) -> None:
        if not self.initial.is_constant:
            loop.add(f'new = {call}', self.label)
            loop.add('if new is not None:')
            loop.add('    s = new')
            return
        loop.add(f's = {call}', self.label)
        if self.initial.value is not None:
            loop.add('if s is None:')
            loop.add(f'    {loop.bind(self.initial.refuse_none)}()', self.label)

    def fields(self, bind: Callable[[Any], str], is_open: bool) -> dict[str, str]:
        return {self.label: f'(s if {bind(type)}(s) in {bind(FLAT)} else {bind(copy_of)}(s))' if is_open else 's'}
