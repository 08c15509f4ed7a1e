"""The node for a filter, transform or batch step that reads a table, or has `cache=` or `table=`."""

from __future__ import annotations

from ..graph.nodes import Map
from ..graph.supplied import Supplied
from ..graph.tables import CachedStep, Caching, TableLookup, TableStep, attached
from ..graph.time import microseconds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from .._steps import Step
    from .._time import Duration
    from ..graph.nodes import Node

CACHE_TTL = '7d'


class RowOptions:
    """`table` is the last node of that table."""

    def __init__(
        self,
        setup: Callable[[], Any] | None = None,
        table: Node | None = None,
        cache: str | None = None,
        cache_ttl: Duration | None = None,
        version: int = 1,
        was: str | None = None,
    ) -> None:
        if setup is not None and not callable(setup):
            raise TypeError(f'setup= must be a function without parameters, not {setup!r}')
        if table is not None and not table.is_table:
            raise TypeError('table= needs the result of rainstorm.table() or rainstorm.files()')
        if cache is not None and not isinstance(cache, str):
            raise TypeError(f"cache= must be the name of a field, as in cache='text', not {cache!r}")
        if cache is None and (cache_ttl, was) != (None, None):
            raise TypeError('cache_ttl= and was= apply only to a step with cache=')
        if type(version) is not int or version < 1:
            raise ValueError(f'version= must be a whole number, at least 1, not {version!r}')
        self._setup = setup
        self._table = table
        self._version = version
        self._was = was
        ttl = microseconds('a step', 'cache_ttl', CACHE_TTL if cache_ttl is None else cache_ttl, is_positive=True)
        self._caching = None if cache is None else Caching(cache, ttl)

    def node(self, before: Node, fn: Any, make_step: Callable[[Any], Step]) -> Node:
        is_supplied = callable(fn) and (self._setup is not None or self._table is not None)
        function = Supplied(fn, self._setup) if is_supplied else fn
        step = make_step(function)
        if before.is_table or self._caching:
            self._check_traced(step)
            made = (TableStep if before.is_table else CachedStep)(before, step, self._caching, self._version)
            made.was = self._was
            return made
        if self._version != 1:
            raise TypeError(f'{step.name}: version= applies only to a step with cache=, or over a table')
        if self._table is not None:
            before = attached(TableLookup(before, self._table, function))
        return Map(before, step)

    def _check_traced(self, step: Step) -> None:
        if self._table is not None:
            problem = 'a stored result would not change with table='
            raise TypeError(f'{step.name}: {problem}; remove cache=, or join two tables in rainstorm.sql()')
        if step.is_stateful or hasattr(step, 'frame'):
            option = 'stateful=' if step.is_stateful else 'frame='
            raise TypeError(f'{step.name}: {option} does not apply over a table or with cache=; remove it')
