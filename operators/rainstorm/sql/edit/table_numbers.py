"""Gives the tables of a running plan the numbers that they have in the edited one, so that the two can be compared.

If the query read a and b, and now reads c and a, the running plan gets the tables c, a and b. Nothing in it reads c.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._dataclass import replace
from ..._patterns import lazy_pattern
from ..plan import Plan, StoreLayout
from .handover import Handover
from .store_graph import Writer

_NUMBERED = lazy_pattern(r'(?<=\x00)(batch|position|cut|\w+\.watermark|\w+\.ended)(\d+)(?=\x00)')


class TableNumbers:
    """`added` and `removed` have the new numbers of the tables that only one of the plans reads."""

    def __init__(self, running: Plan, edited: Plan) -> None:
        before = [spec.name for spec in running.inputs]
        after = [spec.name for spec in edited.inputs]
        names = list(dict.fromkeys([*after, *before]))
        self._edited = edited
        self._numbers = [names.index(name) for name in before]
        self._old_numbers = [before.index(name) if name in before else None for name in names]
        self.is_same = before == after
        self.added = [number for number, name in enumerate(after) if name not in before]
        self.removed = list(range(len(after), len(names)))

    def renumbered(self, running: Handover) -> Handover:
        if self.is_same:
            return running
        reads = [() if old is None or not running.reads else running.reads[old] for old in self._old_numbers]
        return replace(
            running,
            plan=self._plan(running.plan),
            versions=[replace(version, tables=self._tables(version.tables)) for version in running.versions],
            spans=[replace(span, tables=self._tables(span.tables)) for span in running.spans],
            skips=[replace(skip, tables=self._tables(skip.tables)) for skip in running.skips],
            stores=[self._store(store) for store in running.stores],
            writers=[self._writer(writer) for writer in running.writers],
            reads=reads,
        )

    def _plan(self, plan: Plan) -> Plan:
        inputs = []
        for number, old in enumerate(self._old_numbers):
            if old is None:
                inputs.append(replace(self._edited.inputs[number], inserts=[]))
            else:
                inserts = [(store, self._text(query)) for store, query in plan.inputs[old].inserts]
                inputs.append(replace(plan.inputs[old], inserts=inserts))
        statements = [replace(statement, query=self._text(statement.query)) for statement in plan.statements]
        return replace(plan, inputs=inputs, statements=statements, stores=[self._store(store) for store in plan.stores])

    def _store(self, store: StoreLayout) -> StoreLayout:
        return replace(store, merge=store.merge and self._text(store.merge), dead=store.dead and self._text(store.dead))

    def _writer(self, writer: Writer) -> Writer:
        table = None if writer.table is None else self._numbers[writer.table]
        return replace(writer, query=self._text(writer.query), table=table)

    def _tables(self, tables: Sequence[int]) -> list[int]:
        return [self._numbers[table] for table in tables]

    def _text(self, query: str) -> str:
        return _NUMBERED.sub(lambda found: f'{found[1]}{self._numbers[int(found[2])]}', query)
