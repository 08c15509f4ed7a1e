"""The operators at the ends of a graph: where records enter, and where results become lines or are collected.

A sink that `has_controls` also takes control lines, which begin with the byte 0xFF and a letter. They delete a record,
begin or end a transaction, or declare the field types of the lines that follow (native-proto/batch.md).
"""

from __future__ import annotations

import sys
from operator import countOf

from .._encoding import Unreadable
from .._results import lines_of, typed_lines_of
from .._traits import traits_of
from .operator import Operator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

    from ..graph.nodes import Node, Sink
    from .chunk import Chunk
    from .context import Context

    Failed = Callable[[Exception, Any], None]
    Run = tuple[int, bytes, str]  # the number of lines, the lines, and the JSON text of their field types or ''

MANY_RESULTS = 10_000  # for fewer, importing orjson takes longer than it saves
# The module of `Delete` and the transaction signals. If no one has imported it, no result can be one of those.
CHANGES = __name__.replace('runtime.sinks', '_changes')
APPENDS_ONLY = "the sink only appends; write to a file or table with keep='last', or filter the deletions out"


class Entry(Operator):
    """Where the records of a source enter. `producers` are its inputs."""

    def __init__(self, context: Context, node: Node, producers: Sequence[int]) -> None:
        super().__init__(context, node)
        self.name = f'source {self.name}'
        self.producers = producers

    def slowest(self) -> set[int]:
        return set(self.producers)

    all_inputs = slowest


class LineSink(Operator):
    """Formats results at once, so that their memory is reused. `write` gets the number of lines and their bytes.

    The host sets the attributes that describe the sink; native-proto/batch.md has their meaning.
    """

    only_reads = True

    def __init__(self, context: Context, node: Sink, write: Callable[[int, bytes], None]) -> None:
        super().__init__(context, node)
        self.key: Sequence[str | int] | str = APPENDS_ONLY
        self.required: Sequence[str] = ()
        self.declared_only: Sequence[str] | None = None
        self.reads_floats = False
        self.connectors = {'file': traits_of(None)}
        self.has_controls = False
        self.is_typed = False
        self.keeps_infinity = False
        self.is_forwarded = False
        self.is_bag = False
        self.encoding = ''
        self.partition_by: Sequence[str] = ()
        self.default_types = ''  # of results that declare none
        self.fields: Sequence[str] = ()  # of all results, if a query declares them
        self.is_unmarked = True  # it may have written something since its last commit mark
        self._results = 0
        self._counts_texts = node.path in (None, '-')
        self.name = f'sink {self.name}'
        self.write = write
        self.has_rows = any(source.form.dialect is not None for source in context.graph.sources)

    def keep_groups_apart(self) -> None:
        """Call this if results replace each other by key. An aggregate before it then rejects keys that look alike."""
        step = self.node.inputs[0]
        while step.inputs and (step.is_hidden or step.kind == 'filter'):
            step = step.inputs[0]
        if step.kind == 'aggregate':
            step.keys[0].clashes.rejects = True

    def push(self, side: int, chunk: Chunk) -> None:
        results = chunk.values
        self._results += len(results)
        self.is_unmarked = True
        errors: dict[int, Exception] = {}
        if self.required:
            from .keyless_results import keyless_results

            errors = keyless_results(results, self.required, self.has_rows)
        if self.declared_only is not None:
            from .lossy_results import results_with_types

            errors.update(results_with_types(results, self.declared_only))
        if self.reads_floats:
            from .lossy_results import rounded_results

            errors.update(rounded_results(results, self.has_rows))
        if self.context.inliner is not None and (self._results >= MANY_RESULTS or 'orjson' in sys.modules):
            if not errors and self._write_with_orjson(results):
                return
        count, data = self._lines(results, lambda error, result: errors.update({id(result): error}))
        if errors:
            failed = [(n, errors[id(result)], result) for n, result in enumerate(results) if id(result) in errors]
            kept = self.report(chunk, failed, {0: 'the result'}, chunk)
            if kept is not None:
                results = [results[index] for index in sorted({*kept, *_boundaries_in(results)})]
            count, data = self._lines([result for result in results if id(result) not in errors], _reraise)
        if self._counts_texts:
            self.context.texts += countOf(map(type, results), str)
        if data:
            self.write(count, data)

    def _write_with_orjson(self, results: Sequence[Any]) -> bool:
        """The fast path for flat records. False if these need the usual one."""
        from ..formats.fast_json import flat_lines

        data = flat_lines(results)
        if data:
            self.write(len(results), data)
        return bool(data)

    def write_lines(self, count: int, data: bytes, types: str) -> None:
        """Write lines that are already formatted. `types` has their encoding and field types, or is empty."""
        if self.declared_only is not None:
            from .lossy_results import lost_type_problem

            if problem := lost_type_problem(types, self.declared_only):
                raise Unreadable(problem)
        self.is_unmarked = True
        self.write(count, self._typed(data, types if self.is_typed else ''))

    def rebuild(self) -> None:
        self.is_unmarked = True

    def _encode(self, records: Sequence[Any], failed: Failed) -> list[Run]:
        """The lines of records."""
        if self.is_typed:
            # A sink with loose types, such as SQLite, would store NaN as text.
            keeps_nan = all(traits.types != 'loose' for traits in self.connectors.values())
            return typed_lines_of(records, self.has_rows, failed, self.keeps_infinity, keeps_nan)
        return [(*lines_of(records, self.has_rows, failed), '')]

    def _runs(self, records: Sequence[Any], failed: Failed) -> list[Run]:
        return [(count, data, types or self.default_types) for count, data, types in self._encode(records, failed)]

    def _lines(self, results: Sequence[Any], failed: Failed) -> tuple[int, bytes]:
        """The number of lines and their bytes. They are not valid if `failed` has been called."""
        if CHANGES in sys.modules:
            from .sink_changes import has_changes

            if has_changes(results):
                return self._changes(results, failed)
        runs = self._runs(results, failed)
        parts = [self._typed(self._escaped(data), types) for _, data, types in runs]
        return sum(count for count, _, _ in runs), b''.join(parts)

    def _changes(self, results: Sequence[Any], failed: Failed) -> tuple[int, bytes]:
        """Like `_lines`, for results that include deletions or signals. A signal has no record, only a control code."""
        from .sink_changes import NOTHING, control_of, is_boundary, records_of, without_repeats

        results = without_repeats(results, self.has_controls)
        records = records_of(results, self.key, failed)
        result_of = dict(zip(map(id, records), results))
        runs = self._runs(
            [record for record in records if record is not NOTHING],
            lambda error, record: failed(error, result_of[id(record)]),
        )
        encoded = self._each_line(runs)
        current_types = ''
        lines: list[bytes] = []
        parts = [(current_types, lines)]  # consecutive lines with the same field types
        for result, record in zip(results, records):
            line = b''
            if record is not NOTHING:
                line, types = next(encoded, (b'', ''))  # lines are missing if a record has failed
                if types != current_types:
                    current_types = types
                    lines = []
                    parts.append((types, lines))
            control = control_of(result)
            if control and not is_boundary(result):  # a truncation has no input, and an update may also delete
                self.context.is_unmatched = True
            lines.append(b'%s%s\n' % (control, line))
        # A pass-through stage numbers every line.
        count = len(results) - (0 if self.is_forwarded else sum(map(is_boundary, results)))
        return count, b''.join([self._typed(b''.join(part), types) for types, part in parts])

    def _each_line(self, runs: list[Run]) -> Iterator[tuple[bytes, str]]:
        for _, data, types in runs:
            for line in self._escaped(data).split(b'\n')[:-1]:
                yield line, types

    def _escaped(self, data: bytes) -> bytes:
        """Doubles a 0xFF at the start of a line, so that the record is not taken for a control line."""
        if not (self.has_controls and b'\xff' in data):
            return data
        return (b'\n' + data).replace(b'\n\xff', b'\n\xff\xff')[1:]

    def _typed(self, data: bytes, types: str) -> bytes:
        """Declares the field types around these lines, or on each of them if another stage forwards them."""
        if not (types and data and self.has_controls):
            return data
        declared = b'\xffT' + types.encode()
        if self.is_forwarded:
            return declared + b'\t' + data[:-1].replace(b'\n', b'\n' + declared + b'\t') + b'\n'
        return b'%s\n%s\xffT\n' % (declared, data)


class ListSink(Operator):
    def __init__(self, context: Context, node: Node, results: list[Any]) -> None:
        super().__init__(context, node)
        self.results = results
        self.fields: Sequence[str] = ()  # as in `LineSink`

    def push(self, side: int, chunk: Chunk) -> None:
        boundaries = set(_boundaries_in(chunk.values))
        self.results += [result for index, result in enumerate(chunk.values) if index not in boundaries]


def _boundaries_in(results: Sequence[Any]) -> list[int]:
    if CHANGES not in sys.modules:
        return []
    from .sink_changes import is_boundary

    return [index for index, result in enumerate(results) if is_boundary(result)]


def _reraise(error: Exception, _: Any) -> None:
    raise error
