"""Compiles and walks syntax trees without importing `ast`, which would slow down a short run."""

from __future__ import annotations

from _ast import AST, Module
from types import CodeType
from warnings import catch_warnings, simplefilter

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from typing import Any


def compiled(source: Any, file: str, flags: int) -> Any:
    """Warnings are suppressed, because Python showed them when it first read the file."""
    with catch_warnings():
        simplefilter('ignore')
        return compile(source, file, 'exec', flags, True)


def codes_in(body: Sequence[Any], file: str, flags: int) -> list[CodeType]:
    """The code of the functions that these statements define."""
    module = compiled(Module(list(body), []), file, flags)
    return [one for one in module.co_consts if isinstance(one, CodeType)]


def nodes_of(node: Any) -> Iterator[Any]:
    yield node
    for name in node._fields:
        value = getattr(node, name, None)
        for one in value if isinstance(value, list) else (value,):
            if isinstance(one, AST):
                yield from nodes_of(one)
