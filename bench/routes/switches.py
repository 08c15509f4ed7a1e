"""Where the program chooses each route that exists only for speed."""

from __future__ import annotations

from typing import NamedTuple


class Route(NamedTuple):
    name: str
    work: str  # a function in one of the files `*_works.py`
    file: str  # in `operators/rainstorm` or `src`
    choice: str  # an expression that occurs once in that file, and is true if the route is taken
    otherwise: str  # what replaces it when the route is off
    is_wall: bool = False


PYTHON_STEPS = [
    Route('replicas', 'windows_in_two_tasks', 'hosts/planning.py', 'prefers_replicas(self.graph)', 'False'),
    Route('inlining', 'one_line_functions', '_inlined.py', 'Body(parameters, tree)', 'None'),
    Route(
        'orjson',
        'reshaped_json',
        'formats/fast_json.py',
        "tuple(map(int, orjson.__version__.split('.')[:3])) >= _OLDEST_VERSION",
        'False',
    ),
    Route(
        'time-parts',
        'windows',
        '_time.py',
        'not (self.format or self.is_seconds or self.unchecked or self.zone)',
        'False',
    ),
    Route('held-records', 'windows', 'runtime/clock.py', 'context.may_hold', 'False'),
    Route('regular-rows', 'filtered_csv', '_table.py', 'regular_lines(text, delimiter, len(self.names))', 'None'),
    Route(
        'undo-rollback',
        'mutable_state',
        'runtime/undo.py',
        "context.undo == 'none' and context.inliner is not None",
        'False',
    ),
    Route(
        'undo-journal',
        'mutable_state_in_plain_python',
        'runtime/undo.py',
        'CALLS_MIN + journal.size // BYTES_PER_CALL',
        '1',
    ),
]
LARGE_QUERIES = [
    Route(
        'unsorted-times',
        'windows_of_folder',
        'runtime/query/table_clock.py',
        'needs_no_waiting and is_worthwhile and not self.keeps_order',
        'False',
    ),
    Route(
        'first-flush',
        'join_of_tables',
        'sql/run/view.py',
        'first_query(self._database, self._plan, state.stores, n)',
        'statement.query',
    ),
    Route(
        'skipped-partitions',
        'one_partition',
        'hosts/compiling.py',
        "skipped_partitions(graph, bindings, head['sources'], samples)",
        'None',
    ),
    Route(
        'threads',
        'text_functions',
        'sql/read/input_formats.py',
        'size // (_PARTS_PER_THREAD * PART_BYTES)',
        '0',
        is_wall=True,
    ),
    Route(
        'strict-insertion', 'sum_of_parquet', 'sql/run/intake.py', 'not (is_staging_faster or self.has_join)', 'False'
    ),
    Route(
        'separate-values',
        'distinct_counts',
        'sql/compile/aggregate_totals.py',
        'self._summary_by_argument(rows, term)',
        'None',
    ),
    Route('plain-csv', 'sum_of_csv', 'runtime/query/tables.py', "plain_csv(data, csv, form.get('initials'))", 'None'),
]
SMALL_FLUSHES = [
    Route(
        'scratch-database',
        'tiny_queries',
        'sql/duckdb/scratch.py',
        "has_memory_files() and database.clear()",
        'False',
    ),
    Route('prepared', 'timed_trickle', 'sql/duckdb/prepared.py', 'self._find(texts)', 'None'),
    Route(
        'kept-plans',
        'trickle_into_views',
        'sql/duckdb/prepared.py',
        'keeps_plan and not self._is_in_transaction',
        'False',
    ),
    Route(
        'few-rows',
        'trickle',
        'sql/run/view_input.py',
        'self._few_rows[index].insert(intake, blocks, format, check)',
        'None',
    ),
    Route(
        'few-results',
        'trickle_into_views',
        'sql/run/result_reader.py',
        'are_few(plan, form.kind, progress.unreleased)',
        'False',
    ),
    Route(
        'changelog-lines', 'resumed_views', 'sql/run/state.py', 'self._unlogged[name] <= row_texts.ROWS_MAX', 'False'
    ),
    Route('indexes', 'changes_of_large_state', 'sql/run/indexes.py', 'store.can_be_indexed', 'False'),
]
FILES = [
    Route('local-ranges', 'sum_of_large_csv', 'connectors/text/text-source.ts', 'options.sendsLocalRanges', 'false'),
    Route('text-blocks', 'compiled_filter', 'kernels/source-format.ts', 'takesLines(spec, index)', 'false'),
    Route(
        'read-row-groups', 'sum_of_parquet', 'connectors/text/parquet-records.ts', 'await reader.stored(most)', 'null'
    ),
    Route(
        'read-columns', 'totals_of_parquet', 'connectors/text/parquet-records.ts', 'this.#options.takesColumns', 'false'
    ),
    Route(
        'write-row-groups',
        'query_to_parquet',
        'job/sink-feeds.ts',
        "isUpsert(sink) ? undefined : 'parquet'",
        'undefined',
    ),
    Route(
        'parquet-kernel',
        'json_results_to_parquet',
        'connectors/parquet/row-groups.ts',
        'shapeOf(storedType(type).type, 0)',
        'null',
    ),
    Route(
        'declared-schema',
        'json_results_to_parquet',
        'connectors/parquet/row-groups.ts',
        'skips(i, leaves, types)',
        'false',
    ),
]
SERVERS = [
    Route('table-load', 'csv_to_sqlite', 'connectors/sql/batch-writer.ts', 'to - from >= LOADED_ROWS_MIN', 'false'),
    Route(
        'read-copy',
        'first_copy',
        'connectors/postgres/source/snapshot-lines.ts',
        'source.takesCopy && hasSuitableSize && !needsNotes',
        'false',
    ),
    Route('write-copy', 'parquet_to_postgres', 'sql/run/result_reader.py', "'copy': copy_row", "'copy': None"),
    Route('write-csv', 'query_to_csv', 'sql/run/result_reader.py', 'CSV: csv_row', 'CSV: None'),
    Route('mirror-text', 'mirrored_updates', 'runtime/runner.py', 'sink.take_text(source, data, count)', 'False'),
    Route('key-list', 'server_view', 'views/refresh/filter-forms.ts', "await costOf('list')", 'Infinity', is_wall=True),
    Route(
        'kafka-values',
        'json_to_kafka',
        'connectors/kafka/sink/batch-divider.ts',
        'this.#encoder.isPlain(block)',
        'false',
    ),
    Route('avro-bytes', 'avro_to_kafka', 'connectors/schemas/avro-schema.ts', 'avroShape(this.#type)', 'undefined'),
]
ROUTES = [*PYTHON_STEPS, *LARGE_QUERIES, *SMALL_FLUSHES, *FILES, *SERVERS]
