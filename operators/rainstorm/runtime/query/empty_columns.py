"""Gives a column, or a member of one, the type of its first values if it had none in the sample.

For example, `discount` is null in all first rows, and 0.1 in a later one. The query is then compiled again with a
double. Its state is *converted* to the new plan, or else the engine *rebuilds* it by reading all input again.

1. Until then it is text, or another type if the query needs one (`compile/bound_query.py`).
2. It keeps that type if the query does not accept the one of its values, as in `coalesce(code, 'none')`.
3. State that has seen only nulls is converted. Markers such as NA have been read as text, so they need a rebuild.
4. Where neither is possible, it keeps its type unless the results could show that. Otherwise the job fails.
"""

from __future__ import annotations

from ..._warnings import warn
from ...sql.api import (
    FirstValues,
    NarrowTypes,
    SqlError,
    Table,
    can_give_types,
    column_of_path,
    late_order_warnings,
    needs_text,
)
from .widening import Widening

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from .binding import Binding


class EmptyColumns(Widening):
    def give_types(self, side: int, found: FirstValues) -> None:
        """Changes or confirms the types of table `side`, so that its batch can be tried again.

        Raises NarrowTypesError to ask for a rebuild.
        """
        self._state.note_absorbed(side, found.markers, has_values=False)
        self._keep(side, found.texts)
        self._warn_of_order(side, {path: example for path, example in found.texts.items() if example})
        columns = found.columns
        if not columns:
            return
        wider = self._accepted(side, columns)
        if wider is None:  # the query does not accept the types of the values (2)
            refused = [name for name, kind in columns.items() if not self._accepted(side, {name: kind})]
            # If only their combination is refused, the last column stays, and the next try has one fewer.
            paths = _doubts_about(refused or list(columns)[-1:], found)
            self._keep(side, paths)
            self._state.note_needs_text(side, paths)
            self._warn_of_order(side, paths)
            return
        paths = _doubts_about(columns, found)
        empty = self._state.empty_paths(side, columns)
        has_markers = any(empty[path] for path in paths) and self._types(side, wider) != self._types(side)
        if not has_markers and self._can_convert_to(wider) and self._state.convert(wider):  # (3)
            return
        needs_new_types = self._context.can_rebuild or has_markers or self._shows_text(side, paths, wider)
        if not needs_new_types:  # (4)
            self._keep(side, paths)
            return
        present = self._declaration(side, {name: self._types(side)[name] for name in columns})
        advice = f'{self._advice(side, columns)}; to keep its type instead, resume with {present}'
        problem = f'the column {next(iter(columns))} has no value in the first rows'
        raise self._failure(side, NarrowTypes(columns, problem), advice, columns)

    def _keep(self, side: int, paths: Collection[str]) -> None:
        """These paths keep their present types for good."""
        self._state.note_absorbed(side, paths, has_values=True)

    def _accepted(self, side: int, columns: Mapping[str, str]) -> Binding | None:
        """The query compiled with these types, or None if it does not accept them."""
        try:
            wider = self._binding(side, columns)
        except SqlError:
            return None
        binding = self._state.binding
        assert binding.plan is not None and wider.plan is not None
        empty: set[str] = set()
        for number, schema in enumerate(binding.schemas):
            empty.update(self._state.empty_paths(number, schema.guessed))
        return None if needs_text(self._node.text, binding.plan, wider.plan, empty) else wider

    def _can_convert_to(self, wider: Binding) -> bool:
        plan = self._state.binding.plan
        assert plan is not None and wider.plan is not None
        return self._is_alone(wider) and can_give_types(self._node.text, plan, wider.plan)

    def _shows_text(self, side: int, paths: Mapping[str, str], wider: Binding) -> bool:
        """Whether keeping text would change the type of a result, or the order of some values."""
        assert self._state.binding.plan is not None and wider.plan is not None
        kinds = zip(self._state.binding.plan.columns.values(), wider.plan.columns.values())
        return any(old != new and 'string' in old for old, new in kinds) or bool(self._order_warnings(side, paths))

    def _order_warnings(self, side: int, doubts: Mapping[str, str]) -> list[str]:
        """Warnings for the paths that the query sorts or compares as text. `doubts` has an example for each path."""
        binding = self._state.binding
        assert binding.plan is not None
        table = self._node.tables[side]
        types = self._types(side)
        texts = {path: example for path, example in doubts.items() if 'string' in types[column_of_path(path)]}
        known = Table(types, doubts=texts, spelling=binding.schemas[side].spelling(table.spelling))
        return late_order_warnings(self._node.text, table.name, known, binding.plan) if texts else []

    def _warn_of_order(self, side: int, doubts: Mapping[str, str]) -> None:
        for message in self._order_warnings(side, doubts):
            warn(message, message)


def _doubts_about(columns: Collection[str], found: FirstValues) -> dict[str, str]:
    """The paths in these columns that have got their first values, as `Table.doubts` without examples."""
    doubts: dict[str, str] = {}
    for name in columns:
        doubts.update(dict.fromkeys(found.paths[name], ''))
    return doubts
