"""Looks in the source of a function for a variable that it changes.

This only keeps earlier programs working. The engine runs a stage with undeclared state as one task instead of failing it,
and a change of a library object that the watch cannot see (`variables/watch.py`) is still recovered. It never allows anything.
"""
from __future__ import annotations

import ast
import os
from functools import cached_property, lru_cache
from itertools import takewhile
from types import CodeType, FunctionType, MemberDescriptorType, ModuleType

from ._steps import name_of, undecorated
from .variables.unwatched import UNWATCHED

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any, Union

    Change = tuple[str, Any]
    Function = Union[ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda]

LIBRARY = os.path.dirname(os.__file__) + os.sep
CHANGES = {'add', 'append', 'appendleft', 'clear', 'discard', 'extend', 'extendleft', 'insert', 'move_to_end', 'pop', 'popitem',
           'popleft', 'remove', 'reverse', 'rotate', 'setdefault', 'sort', 'subtract', 'update'}
# Functions that change their first argument.
CHANGING = {'heappop', 'heappush', 'heappushpop', 'heapreplace', 'insort', 'insort_left', 'insort_right', 'next', 'setattr'}
NOTHING = object()


def memory_of(fn: Any, has_state: bool = False) -> str | None:
    """The name of what `fn` changes outside of itself; None when nothing shows."""
    return next((name for name, _ in changes_of(fn, has_state)), None)


def changes_of(fn: Any, has_state: bool, instance: Any = NOTHING, seen: set[Any] | None = None) -> Iterator[Change]:
    """The names of what `fn` changes outside of itself, each with the object, or NOTHING if that is not known.

    `has_state`: the default of an argument is a state that the engine keeps. `instance`: the `self` of a method.
    """
    fn, seen = undecorated(fn), seen or set()
    method = getattr(fn, '__func__', None) or getattr(type(fn), '__call__', None)
    if not isinstance(fn, FunctionType) and isinstance(method, FunctionType):
        yield from ((name_of(fn), value) for _, value in changes_of(method, has_state, getattr(fn, '__self__', fn), seen))
    if not isinstance(fn, FunctionType) or (fn, id(instance)) in seen or not is_own(fn.__code__.co_filename):
        return
    seen.add((fn, id(instance)))
    outside = outside_of(fn, has_state, instance is not NOTHING)
    objects = {**outside, **dict.fromkeys(fn.__code__.co_varnames[:instance is not NOTHING], instance)}
    for node in nodes_of(fn.__code__):
        yield from changed_in(node, outside, objects, seen)


def is_own(path: str) -> bool:
    """Whether people have written it for this job."""
    return not path.startswith((LIBRARY, '<', os.path.dirname(__file__))) and 'site-packages' not in path


def outside_of(fn: FunctionType, has_state: bool, is_method: bool) -> dict[str, Any]:
    """What its names stand for when they are not its own; an argument with a default such as [] is one of them."""
    code = fn.__code__
    arguments = code.co_varnames[:code.co_argcount]
    outside = dict(fn.__globals__)
    for name, cell in zip(code.co_freevars, fn.__closure__ or ()):
        try:
            outside[name] = cell.cell_contents
        except ValueError:
            pass  # it gets its value later
    defaults = dict(zip(arguments[::-1], (fn.__defaults__ or ())[::-1])) if not has_state else {}
    for name in arguments:
        outside[name] = defaults[name] if is_container(defaults.get(name)) else NOTHING
    if is_method and arguments:
        outside[arguments[0]] = fn  # `self` is there before and after
    return outside


@lru_cache(maxsize=None)
def tree_of(path: str) -> ast.Module | None:
    try:
        with open(path, 'rb') as file:
            return ast.parse(file.read())
    except (OSError, SyntaxError, ValueError):
        return None  # nothing is known of it


def nodes_of(code: CodeType) -> list[Function]:
    """The function of `code`. Several lambdas of a line are told apart by the names in them."""
    tree = tree_of(code.co_filename)
    around = [] if tree is None else [one for one in tree.body if first_line(one) <= code.co_firstlineno <= (one.end_lineno or 0)]
    return [node for node in ast.walk(ast.Module(around, [])) if isinstance(
        node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda))
        and first_line(node) == code.co_firstlineno and names_in(node).issuperset(code.co_names)]


def first_line(node: ast.stmt | ast.Lambda) -> int:
    """Of a decorated function that of its first decorator."""
    return min([node.lineno, *(each.lineno for each in getattr(node, 'decorator_list', ()))])


def names_in(function: Function) -> set[str]:
    nodes = list(ast.walk(function))
    used = {node.id for node in nodes if isinstance(node, ast.Name)}
    return used | {node.attr for node in nodes if isinstance(node, ast.Attribute)}


def changed_in(function: Function, outside: dict[str, Any], objects: dict[str, Any], seen: set[Any]) -> Iterator[Change]:
    body = function.body if isinstance(function.body, list) else [function.body]
    nodes = [node for part in body for node in ast.walk(part)]
    told = {name for node in nodes if isinstance(node, (ast.Global, ast.Nonlocal)) for name in node.names}
    own = {node.id for node in nodes if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load)} - told

    def value_of(node: ast.AST) -> Any:
        """What an expression such as `state.seen` stands for, when that is outside."""
        if isinstance(node, ast.Name):
            return NOTHING if node.id in own else outside.get(node.id, NOTHING)
        if isinstance(node, ast.Attribute):
            inner = value_of(node.value)
            return inner if isinstance(inner, FunctionType) else attribute_of(inner, node.attr)
        return value_of(node.value) if isinstance(node, ast.Subscript) else NOTHING

    def change(node: Any) -> Iterator[Change]:
        """Of what `node` stands for, unless the user has declared that, or its owner, not to be state."""
        path = [node]
        while not isinstance(path[0], ast.Name):
            path.insert(0, path[0].value)
        values = [objects[path[0].id]]
        for part in takewhile(lambda part: isinstance(part, ast.Attribute), path[1:]):
            values.append(attribute_of(values[-1], part.attr))
        if not any(id(value) in UNWATCHED for value in values):
            yield path[0].id, values[-1]

    for node in nodes:
        if isinstance(node, ast.Name) and node.id in told and not isinstance(node.ctx, ast.Load):
            yield node.id, NOTHING
        elif isinstance(node, (ast.Attribute, ast.Subscript)) and not isinstance(node.ctx, ast.Load):
            if value_of(node.value) is not NOTHING:
                yield from change(node.value)
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and value_of(node.func.value) is not NOTHING:
            owner, called = value_of(node.func.value), node.func.attr
            if isinstance(owner, ModuleType):
                if called in CHANGING and node.args and value_of(node.args[0]) is not NOTHING:
                    yield from change(node.args[0])
            elif called in CHANGES and (is_container(owner) or isinstance(owner, FunctionType)):
                yield from change(node.func.value)
            else:
                for name, _ in change(node.func.value):
                    yield from ((name, value) for _, value in changes_of(getattr(type(owner), called, None), False, owner, seen))
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Name):
            if node.func.id in CHANGING and node.args and value_of(node.args[0]) is not NOTHING:
                yield from change(node.args[0])
            yield from changes_of(value_of(node.func), False, NOTHING, seen)


def attribute_of(owner: Any, name: str) -> Any:
    """Without running a property or `__getattr__`. An attribute that is not stored counts as a part of its owner."""
    kind = type(owner)
    own = [object.__getattribute__(owner, '__dict__')] if kind.__dictoffset__ else []
    classes = owner.__mro__ if issubclass(kind, type) else kind.__mro__
    value = next((names[name] for names in (*own, *map(vars, classes)) if name in names), owner)
    if type(value) is MemberDescriptorType:
        return getattr(owner, name, owner)
    return owner if isinstance(value, (property, cached_property)) else value


def is_container(value: Any) -> bool:
    return isinstance(value, (list, dict, set, bytearray)) or type(value).__name__ == 'deque'
