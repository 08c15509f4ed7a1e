"""Applies `params=` or `--param` to the text of a query. A query without either never loads this module."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..graph.nodes import GraphError
from ..graph.query_files import QueryFile
from ..graph.refusals import locating_in
from ..sql.declaring import SqlError
from ..sql.script.parameters import Binding, argument_value, bind_parameters
from .arguments import require


def bound(query: str, params: Any, file: QueryFile | None) -> Binding:
    if isinstance(params, (list, tuple)):
        params = dict(enumerate(params, start=1))
    require(isinstance(params, Mapping), 'params=', "a dictionary such as {'city': 'Oslo'}, or a list", params)
    try:
        with locating_in(query, file):
            return bind_parameters(query, {str(name): value for name, value in params.items()})
    except SqlError as error:
        raise GraphError(str(error)) from None


def bound_to_arguments(query: str, arguments: Any, file: QueryFile | None) -> Binding:
    if isinstance(arguments, Mapping):
        arguments = {name: argument_value(argument) for name, argument in arguments.items()}
    return bound(query, arguments, file)
