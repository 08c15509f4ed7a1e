"""Writes the loop that a chain of steps is, as somebody would who has no library: calls and ifs, no layers.

    for r in records:
        if paid(r):
            k = r.country
            s = revenue(r, get(k, START))
            state[k] = s

An exception leaves the `for`, is reported, and the same iterator goes on behind the record that raised. So a
record that fails costs only itself, and the others pay nothing for it.

Running results go through the steps behind their aggregate in the same loop, inside of a `try` of their own.
"""
from __future__ import annotations

from ._errors import Unavailable
from ._steps import LOOP_FILE, dictionary
from ._unfinished import ALWAYS_TRUE, UNAWAITED, UNFINISHED, needs_check, refuse_unfinished
from ._waiting import waiting
from .formats.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence, Set
    from typing import Any

    from ._inlined import Form, Inliner
    from ._steps import Filter, Transform

BODY = '...'
CATCH = 'except Exception as error:'

PLAIN = """
while True:
    try:
        for r in records:
            ...
        return {result}
    except Exception as error:
        failed(error, r)
"""


class Loop:
    """Lines of Python under construction. `roles` tells people what a line is for, when it raises.

    With an `inliner`, functions are written out instead of called, as far as that goes.
    """

    def __init__(self, is_counted: bool = False, inliner: Inliner | None = None,
                 behind: Sequence[Filter | Transform] = (), has_lines: bool = False) -> None:
        self.body: list[str] = []
        self.names: dict[str, Any] = {}
        self.roles: dict[int, str] = {}
        self.depth = 0
        self.form: Form = 'r'
        self.made = 0
        self.result: Form | None = None  # the form of an aggregate's result, which has attributes if it is made
        self.inliner = inliner
        self.behind = behind  # steps for the results
        self.has_lines = has_lines  # records are texts
        self.is_counted = is_counted
        self.counters: list[str] = []
        self.is_sure = False  # whoever was counted the last time gets here, unless something raises
        self.losses: list[tuple[str, int, int]] = []  # a counter, and between which lines it counts those
        self.counted = 0
        self.exposes_records = False  # a function that is not inlined gets them, and could change them

    def add(self, line: str, role: str = '') -> None:
        if role:
            self.roles[len(self.body)] = role
        self.body.append('    ' * self.depth + line)

    def enter(self, line: str, role: str = '') -> None:
        """A line that begins a block."""
        self.add(line, role)
        self.depth += 1

    def leave(self) -> None:
        self.depth -= 1

    def bind(self, value: Any) -> str:
        """A name by which the loop knows `value`."""
        name = f'v{len(self.names)}'
        self.names[name] = value
        return name

    @property
    def record(self) -> str:
        """The variable with the record, for the line that is added next."""
        if isinstance(self.form, dict):
            fields = dictionary(self.form)
            self.form = self.keep(f'{self.bind(Record)}({fields})' if self.form is self.result else fields)
        return self.form

    @property
    def is_text(self) -> bool:
        """The record is still a line of the source."""
        return self.has_lines and self.form == 'r'

    def call(self, fn: Any, *others: str, refused: Set[type] = UNFINISHED) -> str:
        """What `fn` makes of the record and others, for the line that is added next. A `refused` type ends the run."""
        if inlined := self.inlined(fn, others):
            return inlined
        self.exposes_records = True
        call = f"{self.bind(fn)}({', '.join((self.record, *others))})"
        return self.checked(f'(given := {call})', fn, refused) if needs_check(fn) else call

    def test(self, fn: Any) -> str:
        """Like `call`, for a condition. A boolean needs no check."""
        if inlined := self.inlined(fn, ()):
            return inlined
        self.exposes_records = True
        return f"(given := {self.bind(fn)}({self.record})) is True or given and {self.checked('given', fn, ALWAYS_TRUE)}"

    def checked(self, value: str, fn: Any, refused: Set[type]) -> str:
        """`value` must leave itself in the variable `given`."""
        is_fine = f'{self.bind(type)}({value}) not in {self.bind(refused)}'
        return f'(given if {is_fine} else {self.bind(refuse_unfinished)}(given, {self.bind(fn)}))'

    def inlined(self, fn: Any, others: Sequence[str]) -> str | None:
        """Such an expression calls none of the user's functions, so it gives no coroutine or generator."""
        body = self.inliner and self.inliner.body(fn)
        if body and self.inliner and body.tree and len(body.parameters) == 1 + len(others):
            try:
                return self.inliner.write(fn, body, body.tree, (self.form, *others), self.is_text)
            except KeyError:
                pass  # the dictionary is needed, not only fields that it has
        return None

    def transform(self, fn: Any, role: str) -> None:
        """The record becomes what `fn` makes of it, and ends here when that is None."""
        body = self.inliner and self.inliner.body(fn)
        if body and self.inliner and body.fields is not None and len(body.parameters) == 1:
            try:
                trees = [self.inliner.write(fn, body, tree, (self.form,), self.is_text) for tree in body.fields.values()]
            except KeyError:
                trees = [self.inliner.write(fn, body, tree, (self.record,), False) for tree in body.fields.values()]
            self.form = {name: self.keep(tree, role) for name, tree in zip(body.fields, trees)}
            return
        self.form = self.keep_call(fn, self.call(fn, refused=UNAWAITED), role)
        self.drop(f'if {self.form} is not None:')

    def drop(self, line: str, role: str = '') -> None:
        """A line that begins a block for some of the records."""
        self.enter(line, role)
        self.is_sure = False

    def keep(self, value: str, role: str = '') -> str:
        """A variable of its own for a value."""
        self.made += 1
        self.add(f'w{self.made} = {value}', role)
        return f'w{self.made}'

    def keep_call(self, fn: Any, value: str, role: str) -> str:
        """Like `keep`, for a call of `fn` that is repeated while it raises `Unavailable`. An inlined one cannot."""
        if self.inlined(fn, ()):
            return self.keep(value, role)
        self.enter('while True:')
        self.enter('try:')
        name = self.keep(value, role)
        self.add('break')
        self.leave()
        self.add(f'except {self.bind(Unavailable)} as outage:')
        self.add(f'    {self.bind(waiting.pause)}({role!r}, outage)')
        self.leave()
        return name

    def give(self, fields: dict[str, str], has_readers: bool) -> None:
        """A result, which goes through the steps behind."""
        if not self.behind:
            self.add(f'put({self.bind(Record)}({dictionary(fields)}))' if has_readers else f'put({dictionary(fields)})')
            return
        self.count()
        depth, form = self.depth, self.form
        self.enter('try:')
        self.form = {name: value if value.isidentifier() else self.keep(value) for name, value in fields.items()}
        self.result = self.form
        result = dictionary(self.form)  # made again for a failure, because a step may have changed its own copy
        self.is_sure = False
        self.write(self.behind)
        self.add(f'put({self.record})')
        self.depth, self.form = depth, form
        self.add(CATCH)
        self.add(f'    failed(error, {result}, True)')

    def write(self, steps: Sequence[Filter | Transform]) -> None:
        """Steps one behind the other, with the number of records between them."""
        for place, step in enumerate(steps):
            if place:
                self.count()
            step.write(self)

    def count(self) -> None:
        """Counts the records that get here, if anybody wants to know. Where all do, those that raise are counted."""
        if not self.is_counted:
            return
        name, place = f'n{len(self.counters)}', len(self.body)
        if self.is_sure:
            self.losses.append((name, self.counted, place))
            self.counters.append(f'{self.counters[-1]} - {name}')
        else:
            self.counters.append(name)
            self.add(f'{name} += 1')
        self.counted, self.is_sure = place, True

    def function(self, parameters: str, before: Sequence[str] = (), result: str = '()', around: str = PLAIN) -> Any:
        """run(records, failed, ...) -> (result, counts), with the body in the place that `around` has for it."""
        counts = ''.join(f'{name}, ' for name in self.counters)
        lines = [f'def run(records, failed, {parameters}):', *(f'    {line}' for line in before),
                 *(f'    n{place} = 0' for place in range(len(self.counters)))]
        roles, losses = {}, list[str]()
        failed_line = 'error.__traceback__.tb_lineno' + (f' % {self.inliner.line_shift}' if self.inliner else '')
        for line in around.format(result=f'{result}, ({counts})').splitlines():
            margin = line[:-len(BODY)] if line.endswith(BODY) else None
            if margin is None:
                lines.append('    ' + line)
                if line.endswith(CATCH):
                    lines += losses
                continue
            first = len(lines) + 1
            roles = {first + place: role for place, role in self.roles.items()}
            losses = [f'            {name} += {first + start} <= {failed_line} < {first + end}'
                      for name, start, end in self.losses]
            lines += ['    ' + margin + one for one in self.body]
        self.roles = roles
        if self.inliner:
            lines[0] = f"def run(records, failed, {', '.join((parameters, *self.names))}):"
            return self.inliner.function('\n'.join(lines), LOOP_FILE, self.names)
        exec(compile('\n'.join(lines), LOOP_FILE, 'exec'), self.names)
        return self.names.pop('run')
