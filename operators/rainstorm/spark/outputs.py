"""Checks and writes the outputs of a job on the driver. A sink becomes a folder of `part-*` files, or goes to stdout.

Spark adds `_SUCCESS` to a folder as soon as it has written it. So that this marker can be trusted, the order is:

1. Compute all results, and check that they can be written in their formats.
2. Remove all folders of an earlier run, so that a failure cannot leave old results beside new ones.
3. Write the dead letters, into the first folder.
4. Write the results of each sink.
"""

from __future__ import annotations

from functools import partial

from ..formats.csv_rows import all_columns, csv_line
from . import SparkError
from .planning import check_selected_columns
from .writing import column_names, csv_blocks, spark_schema, wide_members

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import BinaryIO

    from ..graph.graph import Graph
    from ..graph.nodes import Sink
    from .dataflow import Dataflow, Rdd
    from .reading import File
    from .storage import Storage

DEAD_LETTERS = '_dead-letters'


class Outputs:
    """Raises RefusedError if a folder exists and must not be replaced."""

    def __init__(self, graph: Graph, storage: Storage, inputs: Sequence[File], may_replace: bool) -> None:
        self._graph = graph
        self._storage = storage
        folders = [sink.path for sink in graph.sinks if sink.path is not None]
        self._replaced = [folder for folder in folders if storage.check_output(folder, inputs, may_replace)]
        self._first_folder = folders[0] if folders else None
        self.dead_letter_folder = f'{folders[0]}/{DEAD_LETTERS}' if folders else None

    def check_columns(self, result_types: Mapping[str, Mapping[str, str]]) -> None:
        """Refuses an unknown column or an unwritable type before the work is done. `result_types` are by sink."""
        for sink in self._graph.sinks:
            columns = result_types.get(self._graph.names[sink], {})
            check_selected_columns(sink, columns)
            if sink.options['format'] == 'parquet':
                spark_schema(columns, sink.path or '')

    def write(self, flow: Dataflow, stdout: BinaryIO) -> None:
        """Writes the results of a flow that has run."""
        types = flow.summary.result_types
        tables = {}
        texts = {}
        for sink in self._graph.sinks:
            name = self._graph.names[sink]
            blocks = flow.results(sink)
            if sink.options['format'] == 'parquet':
                schema = _parquet_schema(blocks, sink, types[name])
                tables[sink] = self._storage.parsed(blocks, schema, sink.path or '')
            elif sink.options['format'] == 'csv':
                texts[sink] = _as_csv(blocks, sink, types.get(name, {}))
            else:
                texts[sink] = b'', blocks

        for folder in self._replaced:
            self._storage.remove(folder)
        has_failures = bool(flow.summary.counts_of('failed'))
        if has_failures and self.dead_letter_folder:
            self._storage.write(flow.dead_letters(), self.dead_letter_folder)

        for sink in self._graph.sinks:
            holds_dead_letters = has_failures and sink.path == self._first_folder
            mode = 'append' if holds_dead_letters else 'error'
            if sink in tables:
                tables[sink].write.parquet(sink.path, mode)
                continue
            header, blocks = texts[sink]
            if sink.path is None:
                stdout.write(header)
                print_blocks(blocks, stdout)
            else:
                self._storage.write(blocks, sink.path, mode)


def print_blocks(blocks: Rdd, out: BinaryIO) -> None:
    out.writelines(blocks.toLocalIterator())
    out.flush()


def _parquet_schema(blocks: Rdd, sink: Sink, columns: Mapping[str, str]) -> str:
    """As on the engine, an integer of any size, such as a sum, has 64 bits if all its values fit."""
    integers = {name: kind for name, kind in columns.items() if 'integer' in kind}
    wide = blocks.mapPartitions(partial(wide_members, integers)).collect() if integers else ()
    return spark_schema(columns, sink.path or '', wide)


def _as_csv(blocks: Rdd, sink: Sink, query_columns: Mapping[str, str]) -> tuple[bytes, Rdd]:
    """Returns the header for stdout, and the rows. For a folder, each partition starts with its own header."""
    found = [list(query_columns)] if query_columns else blocks.mapPartitions(column_names).collect()
    for names_or_result in found:
        if isinstance(names_or_result, bytes):
            shown = names_or_result.decode('utf-8', 'replace')[:200]
            raise SparkError(f'a CSV row needs a dictionary, but a result is {shown}')
    selected = sink.options.get('columns')
    fields = {name for names in found for name in names}
    for name in selected if selected and fields else ():
        if name not in fields and name.partition('.')[0] not in fields:
            remedy = 'correct that name; if the column may be empty, give the results that field as None'
            raise SparkError(f'no result has the field {name!r}; {remedy}')
    columns = selected or all_columns(found)
    convert = partial(csv_blocks, columns, bool(selected), sink.path is not None)
    return csv_line(columns), blocks.mapPartitionsWithIndex(convert)
