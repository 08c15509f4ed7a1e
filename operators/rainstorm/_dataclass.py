"""The part of `dataclasses` that the SQL modules use, without its cost at import.

The standard module imports `inspect`, and compiles up to six methods for each class. That would be a third of the time
that a query spends on imports. Here all classes share their methods, except for `__init__`, which is compiled for the
first instance. Type checkers see the standard module, and `test_dataclass.py` compares the two.
"""

from __future__ import annotations

from collections.abc import Callable
from copy import deepcopy
from functools import partial
from operator import attrgetter
from reprlib import recursive_repr
from typing import TYPE_CHECKING, Any

from ._code_cache import compile_cached

__all__ = ['asdict', 'dataclass', 'field', 'replace']

_MISSING: Any = object()
_SCALARS = frozenset((str, int, float, bool, type(None)))


class _Field:
    def __init__(
        self, *, default: Any = _MISSING, default_factory: Any = None, init: bool = True, compare: bool = True
    ) -> None:
        self.default = default
        self.default_factory = default_factory
        self.init = init
        self.compare = compare


class _StandardFields:
    """Lets the functions of the standard module accept these classes too."""

    def __get__(self, instance: object, cls: Any) -> Any:
        import dataclasses

        fields = [(name, Any, dataclasses.field(init=spec.init)) for name, spec in cls._field_specs.items()]
        twin: Any = dataclasses.make_dataclass(cls.__name__, fields)
        cls.__dataclass_fields__ = twin.__dataclass_fields__
        return twin.__dataclass_fields__


def _dataclass(cls: Any = None, *, frozen: bool = False, eq: bool = True) -> Any:
    if cls is None:
        return partial(_dataclass, frozen=frozen, eq=eq)
    cls._field_specs = _collect_fields(cls)

    def first_init(self: Any, /, *args: Any, **kwargs: Any) -> None:
        cls.__init__ = _compile_init(cls, frozen)
        cls.__init__(self, *args, **kwargs)

    members = {'__init__': first_init, '__repr__': _repr, '__dataclass_fields__': _StandardFields()}
    if eq:
        members.update(_comparisons(cls, frozen))
    if frozen:
        members.update(__setattr__=_refuse_change, __delattr__=_refuse_change)
    for name, member in members.items():
        if name not in vars(cls):
            setattr(cls, name, member)
    return cls


def _collect_fields(cls: Any) -> dict[str, _Field]:
    """Also replaces each `field()` in the class by its default. Annotations must be strings (`from __future__`)."""
    specs = dict(getattr(cls, '_field_specs', {}))
    for name, annotation in vars(cls).get('__annotations__', {}).items():
        if annotation.startswith('ClassVar'):
            continue
        value = getattr(cls, name, _MISSING)
        if not isinstance(value, _Field):
            value = _Field(default=value)
        elif value.default is _MISSING:
            delattr(cls, name)
        else:
            setattr(cls, name, value.default)
        specs[name] = value
    return specs


def _compile_init(cls: Any, frozen: bool) -> Any:
    scope = {'__name__': cls.__module__, '_missing': _MISSING, '_set': object.__setattr__}
    parameters = ['self']
    body = []
    for name, spec in cls._field_specs.items():
        default = f'_default_{name}'
        if spec.default_factory is not None:
            scope[default] = spec.default_factory
            parameter = f'{name}=_missing'
            value = f'{default}() if {name} is _missing else {name}' if spec.init else f'{default}()'
        elif spec.init:
            scope[default] = spec.default
            parameter = name if spec.default is _MISSING else f'{name}={default}'
            value = name
        else:
            continue  # its default, if any, is an attribute of the class
        if spec.init:
            parameters.append(parameter)
        body.append(f'_set(self, {name!r}, {value})' if frozen else f'self.{name} = {value}')
    if hasattr(cls, '__post_init__'):
        body.append('self.__post_init__()')
    source = f'def __init__({", ".join(parameters)}): {"; ".join(body) or "pass"}'
    exec(compile_cached('dataclass', source.encode(), '<string>'), scope)
    init = scope['__init__']
    init.__qualname__ = f'{cls.__qualname__}.__init__'
    return init


def _comparisons(cls: Any, frozen: bool) -> dict[str, Any]:
    values = _tuple_getter([name for name, spec in cls._field_specs.items() if spec.compare])

    def equals(self: Any, other: Any) -> Any:
        return values(self) == values(other) if other.__class__ is self.__class__ else NotImplemented

    def hash_values(self: Any) -> int:
        return hash(values(self))

    return {'__eq__': equals, '__hash__': hash_values if frozen else None}


def _tuple_getter(names: list[str]) -> Callable[[Any], tuple[Any, ...]]:
    if len(names) > 1:
        return attrgetter(*names)
    return lambda instance: tuple(getattr(instance, name) for name in names)


@recursive_repr()
def _repr(self: Any) -> str:
    shown = [f'{name}={getattr(self, name)!r}' for name in self._field_specs]
    return f'{type(self).__qualname__}({", ".join(shown)})'


def _refuse_change(self: Any, name: str, value: Any = None) -> None:
    raise AttributeError(f'cannot change {name!r}, because {type(self).__name__} is frozen')


def _replace(instance: Any, /, **changes: Any) -> Any:
    for name, spec in instance._field_specs.items():
        if spec.init and name not in changes:
            changes[name] = getattr(instance, name)
    return type(instance)(**changes)


def _asdict(value: Any) -> Any:
    kind = type(value)
    if kind in _SCALARS:
        return value
    if hasattr(kind, '_field_specs'):
        return {name: _asdict(getattr(value, name)) for name in kind._field_specs}
    if isinstance(value, (list, tuple)):
        items = map(_asdict, value)
        return kind(*items) if hasattr(kind, '_fields') else kind(items)
    if isinstance(value, dict):
        return kind((_asdict(key), _asdict(item)) for key, item in value.items())
    return deepcopy(value)


if TYPE_CHECKING:
    from dataclasses import asdict, dataclass, field, replace
else:
    asdict = _asdict
    dataclass = _dataclass
    field = _Field
    replace = _replace
