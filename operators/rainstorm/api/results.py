"""The methods of a stream that run it, and write or return its results."""

from __future__ import annotations

import sys
from os import fspath

from .._failed_records import checked_limit
from ..graph.graph import Graph
from ..graph.nodes import Sink
from .keyed_steps import KeyedSteps
from .options import checks_options
from .running import check_steps, is_skipped, note_collected, start_stream
from .unused import note_use

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping
    from os import PathLike
    from types import FrameType
    from typing import Any, Literal, NoReturn

    from ..graph.nodes import Node

_CALLER = 2  # the depth of the frame that calls a method with `checks_options`


class Results(KeyedSteps):
    """The base of `Stream`."""

    @checks_options
    def run(
        self,
        *files: str | PathLike[str],
        output: str | PathLike[str] | None = None,
        max_dead_letters: int | None = None,
    ) -> None:
        """Run the graph that this stream is part of, and write this stream to stdout or `-o`.

        It returns when the outputs are complete. It does nothing while its file is being imported, as by a test.

        Args:
            files: Under plain Python, the files for the source without a path, instead of those on the command line or
                stdin, which is '-'. Under `rainstorm run`, the command or the job file chooses the input.
            output: A path or URL to write this stream to instead, as with `to`. Under plain Python, a program may
                make several such calls.
            max_dead_letters: As for `rainstorm.run`.

        Example:
            >>> import rainstorm
            >>> rainstorm.lines().run()
        """
        caller = sys._getframe(_CALLER)
        if not is_skipped(caller):
            sink = Sink(self._end(may_follow=True), None if output == '-' else output, {})
            start_stream(caller, sink, files, checked_limit(max_dead_letters))

    @checks_options
    def to_csv(
        self,
        path: str | PathLike[str],
        *,
        header: bool | None = None,
        delimiter: str | None = None,
        max_dead_letters: int | None = None,
    ) -> None:
        """Run this stream now, and write it as CSV whatever the name is.

        Unlike `run(output=path)`, it also runs while its file is being imported, and raises an exception if it fails.

        Args:
            path: The file. A name that ends in `.gz` or `.zst` is compressed.
            header, delimiter: As for `to`.
            max_dead_letters: As for `collect`.

        Example:
            >>> import rainstorm
            >>> rainstorm.jsonl('orders.jsonl').to_csv('orders.csv')  # doctest: +SKIP
        """
        from .text_options import text_options

        if str(path).lower().endswith(('.csv', '.csv.gz')):  # which needs no engine
            options = text_options(header, delimiter, None)
        else:
            options = {'format': 'csv', **text_options(header, delimiter, 'auto')}
        self._write(sys._getframe(_CALLER), path, options, max_dead_letters)

    @checks_options
    def to_parquet(
        self,
        path: str | PathLike[str],
        *,
        compression: Literal['none', 'gzip', 'zstd', 'snappy'] | None = None,
        max_dead_letters: int | None = None,
    ) -> None:
        """Like `to_csv`, but write Parquet.

        Args:
            path: The file, or a folder such as `'sales/?partitionBy=country'`.
            compression: As for `to`.
            max_dead_letters: As for `collect`.

        Example:
            >>> import rainstorm
            >>> rainstorm.jsonl('orders.jsonl').to_parquet('orders.parquet')  # doctest: +SKIP
        """
        from .text_options import text_options

        options = {'format': 'parquet', **text_options(None, None, compression)}
        self._write(sys._getframe(_CALLER), path, options, max_dead_letters)

    def _write(self, caller: FrameType, path: str | PathLike[str], options: dict[str, Any], limit: int | None) -> None:
        start_stream(caller, Sink(self._end(), fspath(path), options), (), checked_limit(limit), raises=True)

    def collect(self, *inputs: Any, max_dead_letters: int = 0, **sources: Any) -> list[Any]:
        """Run the steps that lead to this stream in this process, and return its results: for notebooks and scripts.

        It writes to no sink. Failed records are reported on stderr, and then raise FailedRecordsError.

        Args:
            inputs: What the source without a path reads: files, folders or patterns, lists of records as for `test`,
                or pandas, Polars or Arrow frames. Lists and frames also replace the path of a stream's only source.
            max_dead_letters: How many failed records may be left out without that error.
            sources: The input of any source, under the name of its variable.

        Returns:
            The results of this stream.

        Example:
            >>> import rainstorm
            >>> rainstorm.jsonl().unique('id').collect([{'id': 1}, {'id': 1}])
            [{'id': 1}]
        """
        from ..hosts.collecting import collect

        return collect(self._collected_graph(sys._getframe(1).f_locals, max_dead_letters), inputs, sources)

    def __iter__(self) -> Iterator[Any]:
        """A generator, so that code which only tries `iter()` does not run the stream."""
        from ..hosts.collecting import collect

        yield from collect(self._collected_graph(sys._getframe(1).f_locals), (), {})

    def __contains__(self, value: object) -> NoReturn:
        raise TypeError('`in` would run the whole stream for each value; use join(), or call collect() once')

    def to_pandas(self, *inputs: Any, max_dead_letters: int = 0, **sources: Any) -> Any:
        """Like `collect`, but return a pandas DataFrame.

        Args:
            inputs: As for `collect`.
            max_dead_letters, sources: As for `collect`.

        Returns:
            One row for each result, and one column for each field.

        Example:
            >>> import rainstorm
            >>> rainstorm.jsonl().to_pandas([{'id': 1}, {'id': 2}]).shape  # doctest: +SKIP
            (2, 1)
        """
        from ..formats.result_frames import pandas_frame
        from ..hosts.collecting import collect_frame

        graph = self._collected_graph(sys._getframe(1).f_locals, max_dead_letters)
        return collect_frame(graph, inputs, sources, pandas_frame)

    def to_polars(self, *inputs: Any, max_dead_letters: int = 0, **sources: Any) -> Any:
        """Like `collect`, but return a Polars DataFrame.

        Args:
            inputs: As for `collect`.
            max_dead_letters, sources: As for `collect`.

        Returns:
            One row for each result, and one column for each field.

        Example:
            >>> import rainstorm
            >>> rainstorm.jsonl().to_polars([{'id': 1}, {'id': 2}]).shape  # doctest: +SKIP
            (2, 1)
        """
        from ..formats.result_frames import polars_frame
        from ..hosts.collecting import collect_frame

        graph = self._collected_graph(sys._getframe(1).f_locals, max_dead_letters)
        return collect_frame(graph, inputs, sources, polars_frame)

    def to_arrow(self, *inputs: Any, max_dead_letters: int = 0, **sources: Any) -> Any:
        """Like `collect`, but return an Arrow table.

        Args:
            inputs: As for `collect`.
            max_dead_letters, sources: As for `collect`.

        Returns:
            One row for each result, and one column for each field.

        Example:
            >>> import rainstorm
            >>> rainstorm.jsonl().to_arrow([{'id': 1}, {'id': 2}]).shape  # doctest: +SKIP
            (2, 1)
        """
        from ..formats.result_frames import arrow_table
        from ..hosts.collecting import collect_frame

        graph = self._collected_graph(sys._getframe(1).f_locals, max_dead_letters)
        return collect_frame(graph, inputs, sources, arrow_table)

    def test(self, *records: Any, until: Any = None, **sources: Iterable[Any]) -> list[Any]:
        """Run the steps that lead to this stream on some records, and write to no sink.

        Records are input lines (for CSV, starting with the header) or dictionaries. The first exception in a step is
        raised.

        Args:
            records: The records of the only source. Rows of CSV or JSON may also be one list.
            until: Advance the watermarks to this time instead of ending the input.
            sources: The records of each source, under the name of its variable.

        Returns:
            The results of this stream.

        Example:
            >>> import rainstorm
            >>> clicks = rainstorm.jsonl().timed('at')
            >>> @clicks.aggregate(every='1min')
            ... def count(click, n=0):
            ...     return n + 1
            >>> clicks.test({'at': '2026-03-01T10:00:05Z'}, until='2026-03-01T10:00:30Z')
            []
        """
        from ..hosts.testing import run_test

        return run_test(self._graph(sys._getframe(1).f_locals), records, sources, until)

    def _graph(self, variables: Mapping[str, object]) -> Graph:
        """The steps that lead to this stream."""
        note_use()
        graph = Graph([Sink(self._end(), None, {})], variables)
        check_steps(graph.nodes)
        return graph

    def _collected_graph(self, variables: Mapping[str, object], limit: int = 0) -> Graph:
        graph = self._graph(variables)
        graph.max_dead_letters = checked_limit(limit)
        note_collected(graph)
        return graph

    def _end(self, may_follow: bool = False) -> Node:
        """The last step, also in a cell that runs again and so is in the middle of the stream."""
        self._note_use(reads=True)
        if self._alias is not None:
            self._alias.use()
        return written(self._head.node, may_follow)


def written(node: Node, may_follow: bool = False) -> Node:
    """What a sink without a key reads. Of a table, that is its final rows, or its changes if the run never ends."""
    if not node.is_table:
        return node
    from ..graph.tables import TableOutput, is_followed

    return TableOutput(node, 'changes' if may_follow and is_followed(node) else 'rows')
