"""Follows the versions of the files that a query looks up, which the engine sends whole after each change.

1. The rows of a version wait in the view until its end. One that a crash or a stop has cut short is never used.
2. No flush happens until each table has a version of the job's generation, which rises with each update.
3. While the query has no plan, only the rows of the newest version are held.
"""

from __future__ import annotations

from ..context import UnsupportedError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ...graph.query import Query
    from ..context import Context, Input
    from .state import ViewState


class Versions:
    """The task stores three facts for each table, by its number (`side`) in the query:

    arriving  The generation and count of the latest version that has begun.
    complete  The generation of the latest version that has ended.
    held      Whether the running query has yet to be told of that end, because it had no plan.
    """

    def __init__(self, context: Context, node: Query, state: ViewState) -> None:
        self._context = context
        self._node = node
        self._state = state

    def _stored(self, name: str) -> dict[int, Any]:
        return dict(self._state.task.data.get(f'{name} versions', {}))

    def _store(self, name: str, side: int, value: Any) -> None:
        self._state.task.put(f'{name} versions', {**self._stored(name), side: value})

    def side_of(self, origin: Input) -> int | None:
        return next((n for n, table in enumerate(self._node.tables) if table.node is origin.source), None)

    def is_arriving(self, side: int, version: Mapping[str, Any]) -> bool:
        return bool(self._stored('arriving').get(side) == (version['generation'], version['count']))

    def begin(self, side: int, version: Mapping[str, Any]) -> None:
        """Call this before the first row of a version, once all earlier rows have been absorbed."""
        self._store('arriving', side, (version['generation'], version['count']))
        if self._state.binding.plan is not None:
            self.apply_held()
            self._state.view.begin_version(self._node.tables[side].name)
            return
        self._store('complete', side, None)  # (3)
        self._store('held', side, False)
        # Empty the lines of this table's waiting batches (`HeldBatch`). Their numbers must stay in use.
        held = self._state.table('held')
        for number, (owner, _, *rest) in list(held.data.items()):
            if owner == side:
                held.put(number, (side, b'', *rest))

    def complete(self, side: int, version: Mapping[str, Any]) -> None:
        """Call this once its last row has been absorbed or held."""
        self._store('complete', side, version['generation'])
        self._store('held', side, True)
        self.apply_held()

    def apply_held(self) -> None:
        """Call this before a flush."""
        if self._state.binding.plan is None:
            return
        for side, is_held in self._stored('held').items():
            if is_held:
                self._state.view.end_version(self._node.tables[side].name)
                self._store('held', side, False)

    def _generations(self) -> dict[int, int | None]:
        schemas = self._state.binding.schemas
        complete = self._stored('complete')
        return {side: complete.get(side) for side, schema in enumerate(schemas) if schema.is_versioned}

    @property
    def is_waiting(self) -> bool:
        """Whether a table still lacks a version from this generation of the job (2)."""
        generations = self._generations().values()
        return any(generation is None or generation < self._context.generation for generation in generations)

    def check_complete(self) -> None:
        """Call this before the last flush."""
        for side, generation in self._generations().items():
            if generation is None:
                name = self._node.tables[side].name
                raise UnsupportedError(f'the job ended before lookup() had read {name}; start over with --restart')
