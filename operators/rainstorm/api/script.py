"""Declares the job of a `.sql` file or of `rainstorm sql`: one query, and a sink for each COPY.

Variables are replaced only in paths and URLs: with `--env DAY=05`, `FROM 'logs/${DAY}.csv'` reads `logs/05.csv`.
A `place` is a byte offset in the text, at which an error points.
"""

from __future__ import annotations

import re

from .._patterns import lazy_pattern
from .._traits import traits_of
from ..graph.own_history import OWN_HISTORY, is_within
from ..graph.query import Query, QueryOutput
from ..graph.query_files import QueryFile
from ..graph.refusals import declaring, locating_in, mention_at
from ..sql.declaring import at_place, outline_of
from .query import query_node
from .stream import Stream

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ..sql.declaring import Outline

_VARIABLE = lazy_pattern(r'\$\{([A-Za-z_]\w*)\}', re.ASCII)
# Removing these from a table's URL leaves its name, without its schema or any unusual characters.
_AROUND_TABLE_NAME = r'.*[/.]|[^\w-]'


def declare_script(
    text: str,
    variables: Mapping[str, str],
    options: Mapping[str, Any],
    folder: str | None = None,
    file: QueryFile | None = None,
) -> Stream | None:
    """Returns the results of the final SELECT, if there is one. Raises SqlError or GraphError.

    Args:
        text: The statements.
        variables: The values for `${NAME}` in URLs.
        options: Keyword arguments of `rainstorm.sql`.
        folder: The folder of the `.sql` file, in which LOAD finds its files.
        file: That file, for the position of an error.
    """
    with locating_in(text, file):
        outline = outline_of(text)
        paths = _source_paths(text, outline, variables)
        query = query_node(text, outline.references, paths, **options, file=file)
        if outline.loads:
            from .loaded_functions import loaded_functions

            query.python_functions = loaded_functions(text, outline, folder)
        uses_variables = list(paths) != list(paths.values())
        query.is_script = outline.is_script or uses_variables
        if query.is_script:
            _refuse_variables_in_strings(text, outline, variables)
        _refuse_own_history(text, outline, paths, variables)
        return _declare_outputs(query, outline, variables, file)


def _source_paths(text: str, outline: Outline, variables: Mapping[str, str]) -> dict[str, str]:
    paths = {}
    for table in outline.references:
        if table.is_quoted:
            # A lone SELECT has always been able to read a file that has ${NAME} in its name.
            is_strict = not outline.is_plain or table.source is not None
            paths[table.name] = _with_values(table.name, variables, text, outline.places[table.name], is_strict)
        if isinstance(table.history, str):
            paths[table.history] = _with_values(table.history, variables, text, outline.places[table.name], True)
    return paths


def _with_values(url: str, variables: Mapping[str, str], text: str, place: int, is_strict: bool) -> str:
    """Replaces the variables in a URL. Unless `is_strict`, one without a value stays as it is written."""
    missing = [name for name in _VARIABLE.findall(url) if name not in variables]
    if missing and is_strict:
        problem = f'the variable {missing[0]} has no value. Pass --env {missing[0]}=VALUE.'
        raise at_place(f'{problem} URLs are stored with the job, so a secret needs password.env=NAME.', text, place)
    path = _VARIABLE.sub(lambda found: variables.get(found[1], found[0]), url)
    if not path:
        raise at_place('this name is empty', text, place)
    return path


def _refuse_variables_in_strings(text: str, outline: Outline, variables: Mapping[str, str]) -> None:
    for string, place in outline.strings:
        for name in _VARIABLE.findall(string):
            if name in variables:
                remedy = f"Use an unquoted ${name} with --param, or '$' || '{{{name}}}' to keep the text."
                raise at_place(f'the variable {name} is replaced only in paths and URLs. {remedy}', text, place)


def _refuse_own_history(text: str, outline: Outline, paths: Mapping[str, str], variables: Mapping[str, str]) -> None:
    """The graph would refuse it too, but without the place."""
    histories = [paths[table.history] for table in outline.references if isinstance(table.history, str)]
    for destination in outline.destinations:
        if histories and destination.url is not None:
            url = _with_values(destination.url, variables, text, destination.place, is_strict=True)
            if any(is_within(history, url) for history in histories):
                raise at_place(OWN_HISTORY, text, destination.place)


def _declare_outputs(
    query: Query, outline: Outline, variables: Mapping[str, str], file: QueryFile | None
) -> Stream | None:
    """Adds a sink for each COPY, and returns the stream of the final SELECT."""
    text = query.text
    has_several = len(outline.destinations) > 1
    if has_several:
        query.attach()  # otherwise its stream does that
    final = None
    written = set()
    for number, destination in enumerate(outline.destinations):
        stream = Stream(QueryOutput(query, number) if has_several else query)
        if destination.url is None:
            final = stream
            continue
        url = _with_values(destination.url, variables, text, destination.place, is_strict=True)
        if url in written:
            raise at_place('two outputs have this destination. Combine them with UNION ALL.', text, destination.place)
        written.add(url)
        with declaring(text, destination.place, file):
            sink = stream.to(url, **destination.options)._node.readers[-1]
        sink.mention = mention_at(text, destination.place, file)
        if traits_of(url).holds == 'rows':
            sink.label = re.sub(_AROUND_TABLE_NAME, '', url.partition('?')[0], flags=re.ASCII) or sink.label
    return final
