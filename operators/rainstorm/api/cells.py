"""Notebooks: a cell that runs again replaces the steps that it added before, where they are.

1. Two runs are of the same cell if they have the same cell id, which JupyterLab, Jupyter Notebook and VS Code send.
   Without ids, they are if they have the same code.
2. Without ids, a step also replaces an earlier run's step of the same name, and says so. Lambdas are named by their
   code. A step that matches nothing is appended, with a note if it may be an edited one.
3. Whatever read a replaced step reads the new one. A reader that no longer fits is refused by `check`.
4. A step keeps its function if another cell defines that again, so `check` says so.
"""

from __future__ import annotations

from types import FunctionType
from weakref import WeakKeyDictionary, WeakSet

from .._callables import Inspection
from .._report import say
from ..graph.graph import reachable
from ..graph.query import Query
from ..graph.time import Timed
from .aliases import live_heads
from .callers import ipython_shell

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from types import FrameType
    from typing import Any

    from ..graph.nodes import Node, Sink
    from .aliases import Head


class CellRun:
    """One execution of a cell. `token` is an object that only this execution has."""

    def __init__(self, token: object, cell_id: str | None, code: object) -> None:
        self.token, self.cell_id, self._code = token, cell_id, code

    def repeats(self, earlier: CellRun) -> bool:
        """Whether `earlier` was another run of the same cell (1)."""
        has_ids = self.cell_id is not None and earlier.cell_id is not None
        return earlier is not self and (earlier.cell_id == self.cell_id if has_ids else earlier._code == self._code)


class CellStep:
    """A step that a cell has added after `before`. `readers` and `heads` are what it took over from another step."""

    def __init__(self, run: CellRun, name: object, before: Node, node: Node) -> None:
        self.run, self.name, self.before, self.node = run, name, before, node
        self.given: object = None
        self.readers: list[Node] = []
        self.heads: list[Head] = []


_latest: list[CellRun] = []
_sinks: WeakKeyDictionary[Node, CellRun] = WeakKeyDictionary()
_removed: WeakSet[Node] = WeakSet()
# For the nodes whose inputs were replaced: which of the original inputs had event time.
_timed_inputs: WeakKeyDictionary[Node, list[bool]] = WeakKeyDictionary()


def run_of(frame: FrameType) -> CellRun:
    """The execution that the top-level `frame` belongs to. IPython runs each statement in a frame of its own."""
    shell = ipython_shell()
    result = shell and shell.displayhook.exec_result
    if not _latest or _latest[0].token is not (result or frame):
        _latest[:] = [_ipython_run(result) if result else CellRun(frame, None, frame.f_code)]
    if result and _remove_leftovers not in shell.events.callbacks['post_run_cell']:
        shell.events.register('post_run_cell', _remove_leftovers)
    return _latest[0]


def _ipython_run(result: Any) -> CellRun:
    return CellRun(result, getattr(result.info, 'cell_id', None), result.info.raw_cell)


def _remove_leftovers(result: Any) -> None:
    """After a cell has run, remove the steps and sinks that have been deleted from it."""
    if result is None or result.info is None or not result.success:
        return
    run = _latest[0] if _latest[0].token is result else _ipython_run(result)
    for head in live_heads():
        for step in earlier_steps(head, run):
            _remove(head, step, step.before)
    for sink, earlier in list(_sinks.items()):
        if run.repeats(earlier):
            _detach(sink)


def position(head: Head, run: CellRun) -> Node:
    """The step that the running cell has reached. In a cell that runs again, later cells' steps follow it."""
    own = [step for step in head.cell_steps if step.run is run]
    earlier = earlier_steps(head, run)
    node: Node = own[-1].node if own else earlier[0].before if earlier else head.node
    return node


def place(head: Head, run: CellRun, given: object, make: Callable[[Node], Node]) -> tuple[Node, bool]:
    """Make a step, whose function or name is `given`. False means that it is new, and that the caller appends it."""
    name, steps = _name_of(given), head.cell_steps
    own = [step for step in steps if step.run is run]
    namesakes = [step for step in steps if step.run is not run and name is not None and step.name == name]
    repeated = earlier_steps(head, run)
    old = repeated or (namesakes[:1] if run.cell_id is None else [])
    before = old[0].before if old else position(head, run)
    new = CellStep(run, name, before, make(before))
    new.given = given
    for step in (head, *steps):  # an earlier run may have forgotten its function
        step.node.undecorated[:] = [one for one in step.node.undecorated if one.label != new.node.kind or own]
    if not old and before is head.node:
        _note_twin(new, namesakes, steps)
        steps.append(new)
        return new.node, False
    _check_no_cycle(new, old[0].node if old else None)
    new.node.attach()
    for step in reversed(old[1:]):
        _remove(head, step, step.before)
    if old:
        steps.insert(steps.index(old[0]), new)
        new.readers, new.heads = _remove(head, old[0], new.node)
    else:
        steps.insert(steps.index(own[-1]) + 1, new)
        new.readers, new.heads = own[-1].readers, own[-1].heads
        _redirect(before, new.node, new.readers, new.heads)
    if old and not repeated:
        say(f'{new.node.label} replaces the earlier step of that name; the steps are {_labels(steps)}')
    return new.node, True


def add_sink(sink: Sink, run: CellRun) -> None:
    """A sink replaces those of its cell's earlier run, and any other with its destination."""
    for other, earlier in list(_sinks.items()):
        if run.repeats(earlier) or earlier is not run and getattr(other, 'path', None) == sink.path:
            _detach(other)
    _sinks[sink] = run


def is_replaced(node: Node) -> bool:
    return node in _removed


def check(nodes: Iterable[Node]) -> None:
    """Raise GraphError for a step that was made for an input which a cell has changed since (3)."""
    steps = [step for head in live_heads() for step in head.cell_steps]
    for node in nodes:
        for step in steps:
            if step.node is node and _is_redefined(step.given, steps):
                say(f'{node.label} uses an earlier definition of {step.name}(); add the step again')
        timed = [one.is_timed for one in node.inputs]
        if node not in _removed and (any(map(is_replaced, node.inputs)) or _timed_inputs.get(node, timed) != timed):
            raise node.error(f"the stream's event time has changed since {node.label} was added; run its cell again")


def _is_redefined(function: object, steps: list[CellStep]) -> bool:
    """Whether the name of `function` now means other code, which is no step itself (4)."""
    if not isinstance(function, FunctionType) or function.__globals__.get('__name__') != '__main__':
        return False
    newest = function.__globals__.get(function.__qualname__)
    if not isinstance(newest, FunctionType) or any(step.given is newest for step in steps):
        return False
    return newest.__code__ != function.__code__


def earlier_steps(head: Head, run: CellRun) -> list[CellStep]:
    return [step for step in head.cell_steps if run.repeats(step.run)]


def _name_of(given: object) -> object:
    if not callable(given):
        return given
    found = Inspection(given)
    if found.code is None or found.code.co_name != '<lambda>':
        return found.name
    return found.code.co_code, found.code.co_consts, found.code.co_names


def _note_twin(new: CellStep, namesakes: list[CellStep], steps: list[CellStep]) -> None:
    """(2)."""
    unnamed = [step for step in (new, *steps) if not isinstance(step.name, str) and step.node.kind == new.node.kind]
    may_be_edit = new.run.cell_id is None and new in unnamed and any(step.run is not new.run for step in unnamed)
    if namesakes or may_be_edit:
        say(
            f'this {new.node.kind}() is added after the {new.node.kind}() of another cell; '
            'if it was meant to replace it, run the cell that creates the stream again'
        )


def _labels(steps: list[CellStep]) -> str:
    return ', '.join(step.node.label for step in steps)


def _check_no_cycle(new: CellStep, old: Node | None) -> None:
    upstream = reachable([new.node], lambda node: node.inputs)
    if old in upstream or old is None and set(upstream) & set(new.before.readers):
        raise new.node.error(
            f'{new.node.label} would read its own results; run the cell that creates the stream again'
        )


def _remove(head: Head, step: CellStep, substitute: Node) -> tuple[list[Node], list[Head]]:
    """Take a step out. Return its readers and the streams that ended in it, which now have `substitute`."""
    head.cell_steps.remove(step)
    head.forget(step.node)
    readers = [reader for reader in step.node.readers if reader.kind != 'late']
    heads = [one for one in live_heads() if _refers_to(one, step.node)]
    _detach(step.node)
    _redirect(step.node, substitute, readers, heads)
    for one in live_heads():
        if one.timed is step.node:
            one.timed = substitute if isinstance(substitute, Timed) else None
    return readers, heads


def _refers_to(head: Head, node: Node) -> bool:
    return head.node is node or any(step.before is node for step in head.cell_steps)


def _detach(node: Node) -> None:
    _removed.add(node)
    _sinks.pop(node, None)
    for upstream in node.inputs:
        upstream.readers[:] = [reader for reader in upstream.readers if reader is not node]
        if isinstance(upstream, Timed) and upstream.is_hidden:  # the clock of an aggregate with time=
            _detach(upstream)


def _redirect(old: Node, new: Node, readers: list[Node], heads: list[Head]) -> None:
    for reader in readers:
        if old in reader.inputs:
            _timed_inputs.setdefault(reader, [one.is_timed for one in reader.inputs])
            reader.inputs[reader.inputs.index(old)] = new
            old.readers[:] = [one for one in old.readers if one is not reader]
            new.readers.append(reader)
        for table in reader.tables if isinstance(reader, Query) else ():
            table.node = new if table.node is old else table.node
    for head in heads:
        head.node = new if head.node is old else head.node
        for step in head.cell_steps:
            step.before = new if step.before is old and step.node is not new else step.before
    for node in reachable(new.readers, lambda one: one.readers):
        node.renumber()
