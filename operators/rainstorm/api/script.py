"""Declares the job of a `.sql` file or of `rainstorm sql`: one query, and a sink for each COPY."""

from __future__ import annotations

import re

from ..graph.query import QueryOutput
from ..graph.query_files import QueryFile
from ..graph.refusals import declaring, locating_in
from ..sql.declaring import Place, at_place, outline_of
from .query import query_node, scheme_of
from .stream import Stream

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

_VARIABLE = re.compile(r'\$\{([A-Za-z_]\w*)\}', re.ASCII)
_DATABASES = ('postgres', 'postgresql', 'sqlite')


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
        return _declare(text, variables, options, folder, file)


def _declare(
    text: str, variables: Mapping[str, str], options: Mapping[str, Any], folder: str | None, file: QueryFile | None
) -> Stream | None:
    outline = outline_of(text)

    def located(url: str, place: int, is_strict: bool = True) -> str:
        missing = [name for name in _VARIABLE.findall(url) if name not in variables]
        if missing and is_strict:
            problem = f'the variable {missing[0]} has no value. Pass --env {missing[0]}=VALUE.'
            raise at_place(f'{problem} URLs are stored with the job, so a secret needs password.env=NAME.', text, place)
        if not (path := _VARIABLE.sub(lambda found: variables.get(found[1], found[0]), url)):
            raise at_place('this name is empty', text, place)
        return path

    def position_of(offset: int) -> str | None:
        place = Place.of_byte(text, offset)
        return file.position_of(place) if file and place else None

    # A lone SELECT has always been able to read a file that has ${NAME} in its name.
    paths = {
        one.name: located(one.name, outline.places[one.name], not outline.is_plain or one.source is not None)
        for one in outline.references
        if one.is_quoted
    }
    query = query_node(text, outline.references, paths, **options, file=file)
    for table in query.tables:
        table.origin.file_position = position_of(outline.places[table.name])
    if outline.loads:
        from .loaded_functions import loaded_functions

        query.python_functions = loaded_functions(text, outline, folder)
    query.is_script = outline.is_script or list(paths) != list(paths.values())
    for string, place in outline.strings if query.is_script else ():
        for name in filter(variables.__contains__, _VARIABLE.findall(string)):
            remedy = f"Write its value here, or '$' || '{{{name}}}' to keep the text."
            raise at_place(f'the variable {name} is replaced only in paths and URLs. {remedy}', text, place)
    if len(outline.destinations) > 1:
        query.attach()
    final, written = None, set()
    for number, destination in enumerate(outline.destinations):
        stream = Stream(QueryOutput(query, number) if len(outline.destinations) > 1 else query)
        if destination.url is None:
            final = stream
            continue
        url = located(destination.url, destination.place)
        if url in written:
            raise at_place('two outputs have this destination. Combine them with UNION ALL.', text, destination.place)
        written.add(url)
        with declaring(text, destination.place, file):
            sink = stream.to(url, **destination.options)._node.readers[-1]
        sink.file_position = position_of(destination.place)
        if scheme_of(url) in _DATABASES:  # the table, and not its schema
            sink.label = re.sub(r'.*[/.]|[^\w-]', '', url.partition('?')[0], flags=re.ASCII) or sink.label
    return final
