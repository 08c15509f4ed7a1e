"""Operators that run several steps in one generated loop (`_loop.py`)."""

from __future__ import annotations

from itertools import filterfalse

from .._loop import Loop
from .._steps import Filter, Spread, Transform
from .._unfinished import UNAWAITED
from .chunk import ALONE, TOGETHER, Chunk
from .context import Failure
from .operator import Operator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from .._inlined import Inliner
    from ..graph.keys import Key
    from ..graph.nodes import Map, Node
    from ..graph.time import Timed
    from .context import Context
    from .operator import Failed

# The input at which a retry enters the steps that are fused after an aggregate.
RESULT = 1


class FusedLoop:
    """Compiles a loop when it is first needed, and again with inlined functions once that pays."""

    def __init__(self, operator: Operator, write: Callable[[Inliner | None, str], tuple[Any, Loop]]) -> None:
        self._operator = operator
        self._write = write
        self._compiled: dict[tuple[Inliner | None, str, object], tuple[Any, dict[int, str], bool]] = {}
        self._tap: object = None
        self.function: Any = None
        self.roles: dict[int, str] = {}

    def run(self, chunk: Chunk, columns: dict[str, Any], *arguments: Any) -> tuple[list[int], list[Failed]]:
        """Run over `chunk`, with a loop variable for each of `columns`. Return the counts and the failed records."""
        context = self._operator.context
        wanted = context.inliner, ', '.join(('r', *columns)), context.parse_json
        if context.tap is not self._tap:
            self._tap, self._compiled = context.tap, {}
        if wanted not in self._compiled:
            function, loop = self._write(*wanted[:2])
            if function is None:
                function, loop = self._write(None, wanted[1])
            self._compiled[wanted] = function, loop.roles, loop.exposes_records
        self.function, self.roles, exposes_records = self._compiled[wanted]
        if exposes_records:
            self._operator.protect(chunk)
        failed: list[Failed] = []

        def fail(error: Exception, record: Any, is_result: bool = False) -> None:
            error = context.inliner.as_called(error) if context.inliner else error
            if is_result:
                failure = Failure(error, record, self.roles)
                failure.retry = self._operator.name, RESULT, (record, None, None, None, None)
                context.failed(failure)
            else:
                failed.append((chunk.index(), error, record))

        records = chunk.read()
        context.active, left = chunk, chunk.left()
        remaining = chunk.cursor.__length_hint__  # type: ignore[attr-defined]
        _, counts = self.function(zip(records, *columns.values()) if columns else records, fail, remaining, *arguments)
        return [left - chunk.left(), *counts], failed


def plain_steps(context: Context, nodes: Sequence[Map], producer: Node | None = None) -> list[Filter | Transform]:
    if context.tap is not None:
        return context.tap.steps(nodes, producer)
    steps = [node.step for node in nodes if isinstance(node.step, (Filter, Transform))]
    if context.parse_json is not None and steps and nodes[0].is_hidden and nodes[0].inputs[0].kind == 'source':
        steps[0] = _FastJson(steps[0].fn, context.parse_json)
    return steps


class _FastJson(Transform):
    """Parses lines of JSON with `parse`, and those that it refuses with `fn`."""

    def __init__(self, fn: Callable[[str], Any], parse: Callable[[str], Any]) -> None:
        super().__init__(fn)
        self._parse = parse

    def write(self, loop: Loop) -> None:
        loop.enter('try:')
        value = loop.keep(f'{loop.bind(self._parse)}({loop.record})', self.name)
        loop.leave()
        loop.add('except ValueError:')
        loop.add(f'    {value} = None')
        loop.form, line = value, loop.record
        loop.drop(f'if {value} is not None or ({value} := {loop.bind(self.fn)}({line})) is not None:', self.name)


def count_steps(operator: Operator, nodes: Sequence[Node], reached: Sequence[int]) -> None:
    """`reached` has the number of records before each node, and after the last."""
    if operator.context.is_counted:
        for node, taken, given in zip(nodes, reached, reached[1:]):
            operator.count(node, taken, given)


def write_key(loop: Loop, key: Key, has_rows: bool, check: Callable[[Any], object]) -> None:
    """Add the lines that assign the canonical key to `k`. `check` raises for a key that cannot be used."""
    role = f'the key of {key.step}'
    key.write(loop, has_rows)
    skipped, known = loop.bind(key.clashes.skipped), loop.bind(key.clashes.known)
    loop.enter(f'if k not in {known} and {loop.bind(type)}(k) not in {skipped}:', role)
    loop.add(f'{loop.bind(check)}(k)', role)
    loop.add(f'k = {loop.bind(key.clashes.add)}(k)', role)
    loop.leave()


class Mapping(Operator):
    """Filters and transforms, of which the last may be a generator.

    It can also compute the keys or event times for the step after it, which is `target`.
    """

    def __init__(self, context: Context, nodes: Sequence[Map], upstream: Node) -> None:
        super().__init__(context, nodes[0] if nodes else upstream)
        self.nodes = nodes
        self.spread = nodes[-1].step if nodes and isinstance(nodes[-1].step, Spread) else None
        self.has_lines = upstream.kind == 'source' and not context.graph.has_rows(upstream)
        self.has_rows = context.graph.has_rows(nodes[-1] if nodes else upstream)
        may_skip = upstream.kind == 'source' and not self.has_lines
        self._keeps_most = not may_skip and all(isinstance(node.step, Transform) for node in nodes)
        self.is_traced = True
        self.discards = True  # the other values of a failed source record are dropped
        self.target: Node | None = None
        self.key: Key | None = None
        self.check_key: Callable[[Any], object] = hash
        self.timed: Timed | None = None
        self.loop = FusedLoop(self, self._write)

    @property
    def _notes_drops(self) -> bool:
        """Without a filter, few records have no result. The loop never sees blank CSV rows, so it cannot note those."""
        return self.is_traced and self._keeps_most

    def _write(self, inliner: Inliner | None, variables: str) -> tuple[Any, Loop]:
        loop = Loop(self.context.is_counted, inliner, has_lines=self.has_lines)
        steps = plain_steps(self.context, self.nodes)
        loop.write(steps)
        if steps and (self.spread or self.target):
            loop.count()
        if self.spread is not None:
            name = self.spread.name
            yielded = f'[*{loop.call(self.spread.fn, refused=UNAWAITED)}]'
            loop.add(f'found = {loop.keep_call(self.spread.fn, yielded, name)}')
            loop.enter('if len(found) > 1:')
            loop.add(f'if found[0] is found[-1]: {loop.bind(refuse_same)}(found[0])', name)
            loop.add(f'{loop.bind(self.context)}.is_unmatched = True')
            loop.leave()
            loop.add('results += found')
            loop.add('left += [remaining()] * len(found)')
            return loop.function('remaining, results, left, notes', ['r = None']), loop
        prologue = ['r = None']
        if self.key is not None:
            write_key(loop, self.key, self.has_rows, self.check_key)
            loop.add('notes.append(k)')
        elif self.timed is not None:
            self.timed.write(loop, self.has_rows)
            loop.add('notes.append(t)')
            prologue.append(self.timed.PROLOGUE)
        loop.add(f'results.append({loop.record})')
        if self._notes_drops:
            loop.add('continue')
            loop.depth = 0
        if self.is_traced:
            loop.add('left.append(remaining())')
        return loop.function('remaining, results, left, notes', prologue), loop

    def push(self, side: int, chunk: Chunk) -> None:
        results: list[Any] = []
        left: list[int] = []  # how many records were left after each result, or after each record without one
        notes: list[Any] = []
        reached, failed = self.loop.run(chunk, {}, results, left, notes)
        last = len(chunk.values) - 1
        if self._notes_drops:
            end = last + 1 - chunk.left()
            taken, missing = range(end - reached[0], end), {*(last - one for one in left), *(one[0] for one in failed)}
            output = chunk.derive(results, lambda: [*filterfalse(missing.__contains__, taken)] if missing else taken)
        elif self.is_traced:
            output = chunk.derive(results, lambda: [last - one for one in left], TOGETHER if self.spread else ALONE)
        else:
            output = Chunk(results)
        if self.key is not None:
            output.keys = notes
        elif self.timed is not None:
            output.events = notes
        if (
            failed
            and (kept := self.report(chunk, failed, self.loop.roles, output if self.discards else None)) is not None
        ):
            output = output.select(kept)
        if self.target is None:
            count_steps(self, self.nodes, [*reached, len(output.values)])
        else:
            count_steps(self, self.nodes, reached)
            self.count(self.target, reached[-1] - len(results), 0)
        self.emit(output)


def refuse_same(result: Any) -> None:
    if isinstance(result, (dict, list)):
        kind = type(result).__name__
        raise TypeError(
            f'one {kind} was yielded several times, so every result would have its final contents; '
            f'yield a copy, such as {kind}(value)'
        )
