"""Refuses to continue a query of release 1.1.0 or earlier that compares inferred maps.

Its plan keeps their keys in the order of the input, so `{"a": 1, "b": 2}` and `{"b": 2, "a": 1}` are two groups.
Sorting only the later maps would not help, because they would miss those in its state.
"""

from __future__ import annotations

from ..formats.data_types import parse_type
from ..graph.query import Query
from ..runtime.query.declarations import declared_types
from ..sql.api import SqlError, compares_whole_maps, index_of, sql_type

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..runtime.query.binding import Binding


def refuse_unsorted_maps(node: Query, stored: Binding) -> None:
    """A declared map keeps the order of its keys in a new job too. Raises SqlError."""
    specs = {spec.name: spec for spec in stored.plan.inputs} if stored.plan else {}
    for table, schema in zip(node.tables, stored.schemas):
        if (spec := specs.get(table.name)) is None:
            continue
        exempt = {*declared_types(node, table, schema), *spec.spelling.get('sorted_maps', ())}
        for name, kind in spec.columns.items():
            is_unsorted = 'map<' in kind and name in spec.inferred and name not in exempt
            if is_unsorted and compares_whole_maps(index_of(stored.text or node.text), name, parse_type(kind)):
                raise SqlError(
                    f'an earlier release began this query, which takes two objects in {name} for different if their '
                    'keys are in another order; start over with --restart, or, if that order never varies, declare '
                    f'{name} as {sql_type(kind)} in the query and apply that with `rainstorm update JOB --from-now`'
                )
