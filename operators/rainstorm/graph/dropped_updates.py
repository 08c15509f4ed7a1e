"""Keeps a copy of a table correct where a step before it drops some rows.

A step that drops the update `{'op': 'update', 'after': {'id': 1, 'status': 'closed'}}` would leave the old row in the
sink. So it is called again with that row as an insert. If it drops that too, the row does not belong in the sink, and
the update becomes a deletion. Otherwise the step skips updates as such, and the old row stays. If the update has
the whole old row, and the step drops that too, there is nothing to delete.

The deletion is the result of a filter. A transform gets it as one more change, because it may convert the key.
"""

from __future__ import annotations

from types import GeneratorType

from .._steps import Filter, Spread, Transform
from .._unfinished import ALWAYS_TRUE, UNAWAITED, finished
from .calls import Calls
from .nodes import Map

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Mapping, Sequence
    from typing import Any

    from .._steps import Step
    from .nodes import Node, Sink

    Consumers = Mapping[Node, Sequence[tuple[Node, int]]]

# For the `op` of an update, those of an insert and a deletion: RainStorm's, and Debezium's.
_OPERATIONS = {'update': ('insert', 'delete'), 'u': ('c', 'd')}
# A change may be the value of a message, and the payload of Kafka Connect's envelope.
_WRAPPERS = ('value', 'payload')
_SHARED = (
    'it drops the update of a row that a sink with apply=True must then delete, but other steps or sinks read its '
    "results too; give that sink steps of its own, or return {'op': 'delete', 'before': row} from a transform"
)


class DeletionRule:
    def __init__(self, is_filter: bool, is_shared: bool) -> None:
        self._is_filter = is_filter
        self._is_shared = is_shared

    def calls(self, record: Any, results: list[Any]) -> Generator[Any, list[Any], None]:
        """Yields each record to call the step with, and is sent its results. Adds those that count to `results`."""
        # The step may change the record in place before it drops it.
        stand_ins = _stand_ins(record)
        results += yield record
        if results or stand_ins is None:
            return
        new_insert, old_insert, deletion = stand_ins
        if (yield new_insert):
            return
        if old_insert is not None and not (yield old_insert):
            return
        results += [deletion] if self._is_filter else (yield deletion)
        if results and self._is_shared:
            raise ValueError(_SHARED)


def delete_dropped_rows(sinks: Sequence[Sink], consumers: Consumers) -> None:
    """Replace the filters and transforms before these sinks, which apply changes."""
    for sink in sinks:
        node = sink.inputs[0]
        while isinstance(node, Map):
            step = node.step
            # A further call would change the state of a step that has one.
            if not (node.is_hidden or step.is_stateful or step.kind == 'batch'):
                rule = DeletionRule(step.kind == 'filter', is_shared=not _leads_only_to(sinks, node, consumers))
                if isinstance(step, Calls):
                    step.deletion_rule = rule
                elif type(step) in (Filter, Transform, Spread):
                    node.step = (_DeletingSpread if isinstance(step, Spread) else _DeletingTransform)(step, rule)
            node = node.inputs[0]


def _leads_only_to(sinks: Sequence[Sink], node: Node, consumers: Consumers) -> bool:
    readers = [reader for reader, _ in consumers[node]]
    return all(
        reader in sinks or (isinstance(reader, Map) and _leads_only_to(sinks, reader, consumers)) for reader in readers
    )


class _Deleting:
    """Takes the place of `step`. To the engine and the user, it has that step's name, kind and function."""

    def __init__(self, step: Step, rule: DeletionRule) -> None:
        vars(self).update(vars(step))
        self.kind = step.kind
        self._step = step
        self._rule = rule
        self.fn: Callable[..., Any] = self._call

    def functions(self) -> list[Callable[..., Any]]:
        return self._step.functions()

    def _call(self, record: Any) -> Any:
        raise NotImplementedError

    def _results(self, record: Any) -> list[Any]:
        results: list[Any] = []
        calls = self._rule.calls(record, results)
        record = next(calls)
        while True:
            found = self._own_results(record)
            try:
                record = calls.send(found)
            except StopIteration:
                return results

    def _own_results(self, record: Any) -> list[Any]:
        fn = self._step.fn
        if isinstance(self._step, Filter):
            return [record] if finished(fn(record), fn, ALWAYS_TRUE) else []
        if isinstance(self._step, Spread):
            return list(finished(fn(record), fn, UNAWAITED))
        result = finished(fn(record), fn, UNAWAITED | {GeneratorType})
        return [] if result is None else [result]


class _DeletingTransform(_Deleting, Transform):
    def _call(self, record: Any) -> Any:
        results = self._results(record)
        return results[0] if results else None


class _DeletingSpread(_Deleting, Spread):
    def _call(self, record: Any) -> Any:
        return self._results(record)


def _stand_ins(record: Any) -> list[Any] | None:
    """For an update: the insert of its new row, that of its old row if it is whole, and the deletion of the old row."""
    if not isinstance(record, dict):
        return None
    op, row = record.get('op'), record.get('after')
    if isinstance(op, str) and op in _OPERATIONS and isinstance(row, dict):
        insert, delete = _OPERATIONS[op]
        old = record.get('before') or {}
        # Debezium fills the fields outside the replica identity with nulls.
        is_whole = op == 'update' and old.keys() >= row.keys()
        return [
            {**record, 'op': insert, 'before': None, 'after': dict(row)},
            {**record, 'op': insert, 'before': None, 'after': dict(old)} if is_whole else None,
            {**record, 'op': delete, 'before': dict(old or row), 'after': None},
        ]
    for name in _WRAPPERS if op is None else ():
        if (inner := _stand_ins(record.get(name))) is not None:
            return [change and {**record, name: change} for change in inner]
    return None
