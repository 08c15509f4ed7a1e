"""A step that has its options and still needs its function. One that never gets it would silently be left out."""

from __future__ import annotations

from ..graph.nodes import Node

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from typing import Any, NoReturn

_PARAMETERS = {
    'aggregate': 'record, state=0',
    'batch': 'records',
    'join': 'record, match',
    'process': 'record, state=None',
}


class StepDecorator:
    """The value of `stream.join(other, key=...)`, `stream.aggregate(key=...)` and the like."""

    def __init__(self, method: str, stream: Node, add: Callable[[Any], Any]) -> None:
        self._add, self._waiting = add, stream.undecorated
        self._place = Node(method, ())
        self._waiting.append(self._place)

    def __call__(self, fn: Any) -> Any:
        if self._place in self._waiting:
            self._waiting.remove(self._place)
        return self._add(fn)

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(name if name.startswith('_') else str(_error(self._place)))

    def __getitem__(self, key: object) -> NoReturn:
        raise TypeError(str(_error(self._place)))

    def __repr__(self) -> str:
        return f'{self._place.label}(...) without a function'


def check_decorators(nodes: Iterable[Node]) -> None:
    """Raise GraphError if a step after one of `nodes` has not been given its function."""
    for node in nodes:
        if node.undecorated:
            raise _error(node.undecorated[0])


def _error(place: Node) -> Exception:
    method = place.label
    return place.error(f'{method}() has no function, so it would do nothing; {missing_function_remedy(method)}')


def missing_function_remedy(method: str) -> str:
    other = ", or pass aggregations, as in aggregate({'n': agg.count()}, key=...)" if method == 'aggregate' else ''
    return (
        f'write it as a decorator, @stream.{method}(...), '
        f'above def name({_PARAMETERS.get(method, "record")}){other}'
    )
