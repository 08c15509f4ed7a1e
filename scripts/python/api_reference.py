"""Print the manual's API reference, made from the docstrings. `npm run docs:api` writes it to src/manual/api.md."""

from __future__ import annotations

import inspect
from typing import Any

import rainstorm
from rainstorm.graph.aggregate import Aggregate

INTRODUCTION = """# Python API reference

This page is generated from the docstrings. `help(rainstorm.csv)` and your editor also show the parameters and an
example, and the [guide](python.md) explains how the parts fit together."""

# Objects have no docstring of their own.
OBJECTS = {
    'ARRIVAL': "Pass it to `timed` to use each record's time of arrival as its event time.",
    'log': 'A `logging.Logger` that writes to the task log.',
}


def parameters(function: Any) -> list[inspect.Parameter]:
    found = list(inspect.signature(function).parameters.values())
    if function is rainstorm.Stream.aggregate:  # which passes on its **options
        found[-1:] = [p for p in parameters(Aggregate) if p.kind == p.KEYWORD_ONLY]
    return [p.replace(annotation=p.empty) for p in found if p.name != 'self' and not p.name.startswith('_')]


def entry(name: str, value: Any) -> str:
    """A list item with the signature of a function, and the first paragraph of the docstring."""
    documentation = OBJECTS.get(name) or inspect.getdoc(value)
    if not documentation:
        raise SystemExit(f'{name} is public and has no docstring')
    summary = ' '.join(documentation.split('\n\n')[0].split())
    signature = inspect.Signature(parameters(value)) if inspect.isfunction(value) else ''
    return f'- `{name}{signature}`: {summary}'


def members(owner: Any) -> list[str]:
    """The entries of a module's public names, or of a class's methods and properties other than dict's."""
    if inspect.ismodule(owner):
        return [entry(name, getattr(owner, name)) for name in owner.__all__]
    if not inspect.isclass(owner):
        return []
    names = [name for name in dir(owner) if not name.startswith('_') and not hasattr(dict, name)]
    found = [(name, inspect.getattr_static(owner, name)) for name in names]
    return [entry(name, value) for name, value in found if inspect.isfunction(value) or isinstance(value, property)]


def page() -> str:
    owners = {'rainstorm': rainstorm, **{f'rainstorm.{name}': getattr(rainstorm, name) for name in rainstorm.__all__}}
    lists = {title: '\n'.join(members(owner)) for title, owner in owners.items()}
    return '\n\n'.join([INTRODUCTION, *(f'## {title}\n\n{items}' for title, items in lists.items() if items)])


if __name__ == '__main__':
    print(page())
