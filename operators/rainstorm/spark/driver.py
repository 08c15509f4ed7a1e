"""The Spark driver: the command line, the session, the outputs and the summary."""

from __future__ import annotations

import os
import shutil
import sys
from argparse import ArgumentParser
from collections import Counter
from functools import partial
from importlib.util import find_spec

from .._encoding import Unreadable
from .._files import pieces_of
from .._report import Report, counters, say
from ..formats.csv_rows import all_columns, csv_line
from ..graph.query import Query
from ..graph.short_input import is_short
from ..hosts.standalone import INTERRUPTED, PIPE_CLOSED, dropped_late, take_stdout
from ..state.slots import SLOTS
from . import RefusedError, SparkError
from .csv_files import CsvReader
from .dataflow import Dataflow
from .planning import EXTENSIONS, check_selected_columns, check_sink, check_source, check_steps, plan_for_spark
from .reading import File, with_fields
from .shipping import LOADING, MASTER, Loaded, Shipment, job_name
from .tasks import Job
from .writing import column_names, csv_blocks, spark_schema, wide_members

TYPE_CHECKING = False
if TYPE_CHECKING:
    from argparse import Namespace
    from collections.abc import Mapping, Sequence
    from typing import Any, BinaryIO

    from .._files import Format
    from ..graph.graph import Graph
    from ..graph.nodes import Sink
    from .dataflow import Rdd
    from .storage import Storage

PARTITION_BYTES = 32 << 20
# A query spills, and its rows take a statement for each partition.
QUERY_PARTITION_BYTES = 256 << 20
DEAD_LETTERS = '_dead-letters'


def start(graph: Graph, files: Sequence[str]) -> None:
    """Called by `run()`, on the driver and on the executors."""
    if os.environ.get(MASTER) == LOADING:
        raise Loaded(graph)
    try:
        options = _options()
        check_steps(graph)
        paths = _source_paths(graph, options.input or files, options.source)
        _prepare_sinks(graph, options)
        plan_for_spark(graph, True)
        shipment = Shipment(sys.argv[0], options.files.split(',') if options.files else ())
        _check_installation()
        if any(node.kind == 'sql' for node in graph.nodes):
            shipment.add_sql_library()
        with take_stdout() as out:
            _run_in_session(graph, options, paths, shipment, out)
    except (SparkError, Unreadable) as error:
        verb = 'cannot run' if isinstance(error, RefusedError) else 'failed to run'
        say(f'rainstorm: {verb} {job_name()} on Spark: {error}')
        sys.exit(getattr(error, 'exit_code', 1))
    except KeyboardInterrupt:
        sys.exit(INTERRUPTED)
    except BrokenPipeError:
        sys.exit(PIPE_CLOSED)


def _options() -> Namespace:
    parser = ArgumentParser(description='Run this job on Spark; see `rainstorm help spark`.', allow_abbrev=False)
    parser.add_argument('input', nargs='*')
    for name in ('--to', '--format', '--columns', '--files', '--name'):
        parser.add_argument(name)
    for name in ('--source', '--spark-conf'):
        parser.add_argument(name, action='append', default=[])
    for name in ('--overwrite', '--strict'):
        parser.add_argument(name, action='store_true')
    parser.add_argument('--tasks', type=int)
    options = parser.parse_intermixed_args()
    if options.tasks is not None and not 1 <= options.tasks <= SLOTS:
        raise RefusedError(f'--tasks must be from 1 to {SLOTS}')
    for given in (*options.source, *options.spark_conf):
        if not all(given.partition('=')):
            raise RefusedError(f'--source and --spark-conf need NAME=VALUE, not {given}')
    return options


def _source_paths(graph: Graph, files: Sequence[str], replacements: Sequence[str]) -> dict[str, Sequence[str]]:
    replaced = dict(given.split('=', 1) for given in replacements)
    paths: dict[str, Sequence[str]] = {}
    unread = files
    for source in graph.sources:
        name = graph.names[source]
        is_followed = source.follow and name not in replaced
        path = replaced.pop(name, source.path)
        paths[name], unread = (files or ['-'], ()) if path is None else ([path], unread)
        for one in paths[name]:
            check_source(name, one, is_followed)
    if replaced:
        raise RefusedError(f'--source {next(iter(replaced))}: no source has that name; choose from {", ".join(paths)}')
    if unread:
        raise RefusedError(f'nothing reads {unread[0]}, because every source has its own path; use --source NAME=PATH')
    return paths


def _prepare_sinks(graph: Graph, options: Namespace) -> None:
    unnamed = next((sink for sink in graph.sinks if sink.path is None), None)
    if unnamed is not None:
        unnamed.path = None if options.to == '-' else options.to
        named = EXTENSIONS.get(os.path.splitext(options.to or '')[1].lower())
        default = 'parquet' if named == 'parquet' else 'csv' if options.columns else 'json'
        if named not in (None, default) and not options.format:
            say(f'warning: {options.to} will contain JSON Lines; pass --format csv to write CSV')
        unnamed.options = {'format': options.format or default}
        if options.columns:
            unnamed.options['columns'] = [name.strip() for name in options.columns.split(',')]
    elif options.to or options.format or options.columns:
        raise RefusedError('every sink has its own path; leave out --to, --format and --columns')
    for sink in graph.sinks:
        if sink.path == '-':
            sink.path = None
        check_sink(sink)
    folders = sorted(os.path.normpath(sink.path) + '/' for sink in graph.sinks if sink.path)
    for outer, inner in zip(folders, folders[1:]):
        if inner.startswith(outer):
            raise RefusedError(f'the output {inner} lies in the output {outer}; give each sink a folder of its own')


def _check_installation() -> None:
    if find_spec('pyspark') is None:
        raise RefusedError(f'PySpark is not installed; run `{sys.executable} -m pip install pyspark`')
    java = os.path.join(os.environ['JAVA_HOME'], 'bin/java') if os.environ.get('JAVA_HOME') else 'java'
    if 'PYSPARK_GATEWAY_PORT' not in os.environ and not shutil.which(java):
        raise RefusedError(
            'Java was not found; install Java 17 or newer, for example with `apt install default-jre-headless`, '
            'or set JAVA_HOME'
        )


def _run_in_session(
    graph: Graph, options: Namespace, paths: dict[str, Sequence[str]], shipment: Shipment, out: BinaryIO
) -> None:
    from pyspark.sql import SparkSession

    from .storage import SETTINGS, configured, reporting

    builder = SparkSession.builder.appName(options.name or job_name())
    if master := os.environ.get(MASTER):
        builder = builder.master(master)
        if master.startswith('local'):
            os.environ.setdefault('PYSPARK_PYTHON', sys.executable)
    for given in options.spark_conf:
        builder = builder.config(*given.split('=', 1))
    is_own = SparkSession.getActiveSession() is None
    spark = builder.getOrCreate()
    try:
        with reporting(), configured(spark, SETTINGS):
            shipment.send(spark.sparkContext)
            _run(spark, graph, options, paths, shipment, out)
    finally:
        if is_own:
            spark.stop()


def _run(
    spark: Any, graph: Graph, options: Namespace, paths: dict[str, Sequence[str]], shipment: Shipment, out: BinaryIO
) -> None:
    from pyspark import StorageLevel

    from .storage import Storage

    storage, job = Storage(spark), Job(shipment.load, 0)
    list_inputs(graph, job, storage, paths)
    files = [file for own in job.files.values() for file in own]
    size = sum(file.size for file in files)
    job.is_short = is_short(file.size for file in files)
    wanted = size // (PARTITION_BYTES if any(node.is_keyed for node in graph.nodes) else QUERY_PARTITION_BYTES)
    job.partitions = options.tasks or min(SLOTS, max(spark.sparkContext.defaultParallelism, wanted))
    job.memory = storage.size_setting('spark.python.worker.memory', '0') or None
    folders = [sink.path for sink in graph.sinks if sink.path is not None]
    replaced = [path for path in folders if storage.check_output(path, files, options.overwrite)]
    flow = Dataflow(graph, job, spark.sparkContext, storage, StorageLevel.DISK_ONLY)
    for sink in graph.sinks:
        check_selected_columns(sink, job.result_types.get(graph.names[sink], {}))
    tables = [sink for sink in graph.sinks if sink.options['format'] == 'parquet']
    for sink in tables:  # so that a type is refused before the work is done
        spark_schema(job.result_types.get(graph.names[sink], {}), sink.path or '')
    try:
        flow.run()
        types = flow.summary.result_types
        schemas = {sink: _parquet_schema(flow.results(sink), sink, types[graph.names[sink]]) for sink in tables}
        results = {sink: _formatted(flow.results(sink), sink, types.get(graph.names[sink], {})) for sink in graph.sinks}
        rows = {sink: storage.parsed(flow.results(sink), schemas[sink], sink.path or '') for sink in tables}
        for path in replaced:  # all at once, so that a failure cannot leave old results beside new ones
            storage.remove(path)
        has_failures = any(key[0] == 'failed' for key in flow.summary.counts)
        letters_folder = folders[0] if folders and has_failures else None
        if letters_folder:  # before any result, so that no folder has _SUCCESS without them
            storage.write(flow.dead_letters(), f'{letters_folder}/{DEAD_LETTERS}')
        for sink, (header, blocks) in results.items():
            mode = 'append' if sink.path == letters_folder else 'error'
            if sink.path is None:
                _print(header, blocks, out)
            elif sink in tables:
                rows[sink].write.parquet(sink.path, mode)
            else:
                storage.write(blocks, sink.path, mode)
        _conclude(graph, flow, folders, options.strict)
    finally:
        flow.release()


def list_inputs(graph: Graph, job: Job, storage: Storage, paths: Mapping[str, Sequence[str]]) -> None:
    """Gives the job the format and the files of each source."""
    queries = [node for node in graph.nodes if isinstance(node, Query)]
    queried = {table.origin for query in queries for table in query.tables}
    for source in graph.sources:
        form = source.form
        files = [file for path in paths[graph.names[source]] for file in storage.files(path, form)]
        for uri, number in Counter(file.uri for file in files).most_common(1):
            if number > 1:
                raise RefusedError(f'{uri} is listed twice; list each input file once')
        if form.takes_values:
            from .samples import detected_format

            form = detected_format(source, files, storage)
        storage.cut(files, form)
        _read_first_csv_file(files, form, storage, is_queried=source in queried)
        job.inputs.append((form, files))
    job.configure(graph)


def _read_first_csv_file(files: Sequence[File], form: Format, storage: Storage, is_queried: bool) -> None:
    """Later files depend on the first one. Reading it notes its column names in the dialect, for those without any."""
    filled = [file for file in files if file.size]
    if form.dialect is None or not filled or filled[0].parquet:
        return
    first, *later = filled
    reader = CsvReader(form.dialect, first.name, form.skip, first=None)
    with storage.opened(first) as stream:
        next(with_fields(pieces_of(stream, first.name, form, reader), first, form), None)
    if is_queried:
        first_file = reader.as_first_file()
        for file in later:
            file.first_file = first_file


def _parquet_schema(blocks: Rdd, sink: Sink, columns: Mapping[str, str]) -> str:
    """As on the engine, an integer of any size, such as a sum, has 64 bits if all its values fit."""
    integers = {name: kind for name, kind in columns.items() if 'integer' in kind}
    wide = blocks.mapPartitions(partial(wide_members, integers)).collect() if integers else ()
    return spark_schema(columns, sink.path or '', wide)


def _formatted(blocks: Rdd, sink: Sink, declared: Mapping[str, str]) -> tuple[bytes, Rdd]:
    """The header for stdout, and the blocks. In a folder, each CSV file has a header. A query declares its columns."""
    if sink.options['format'] != 'csv':
        return b'', blocks
    found = [list(declared)] if declared else blocks.mapPartitions(column_names).collect()
    for line in (one for one in found if isinstance(one, bytes)):
        raise SparkError(f'a CSV row needs a dictionary, but a result is {line.decode("utf-8", "replace")[:200]}')
    selected = sink.options.get('columns')
    columns = selected or all_columns(found)
    as_csv = partial(csv_blocks, columns, bool(selected), sink.path is not None)
    return csv_line(columns), blocks.mapPartitionsWithIndex(as_csv)


def _print(header: bytes, blocks: Rdd, out: BinaryIO) -> None:
    out.write(header)
    out.writelines(blocks.toLocalIterator())
    out.flush()


def _conclude(graph: Graph, flow: Dataflow, folders: Sequence[str], is_strict: bool) -> None:
    """Print the summary. As under plain Python, failures without any result are an error."""

    def counted(kind: str) -> dict[Any, int]:
        return {key[1:]: number for key, number in flow.summary.counts.items() if key[0] == kind and number}

    report, results, late = Report(), counted('results'), counted('late')
    report.causes.update(counted('failed'))
    if report.causes and folders:
        say(f'the failed records are in {folders[0]}/{DEAD_LETTERS}')
    elif report.causes:
        _print(b'', flow.dead_letters(), sys.stderr.buffer)
    counters.update({name: number for (name,), number in counted('counted').items()})
    steps = [node for node in graph.nodes if node.kind != 'sink' and not node.handles_late]
    dropped = dropped_late(graph, {node: late[graph.names[node],] for node in steps if (graph.names[node],) in late})
    report.end(flow.summary.counts['read',], dropped)
    for sink in graph.sinks:
        say(f'{sink.path or "stdout"}: {results.get((graph.names[sink],), 0):,} results')
    if report.causes and not results:
        raise SparkError('records failed, and there is no result')
    if is_strict and (report.causes or dropped):
        raise SparkError('records failed or were late, and --strict is set')
