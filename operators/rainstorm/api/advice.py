"""Says what to write instead of the calls that users of Flink, Spark, Bytewax, Quix Streams and pandas try first."""

from __future__ import annotations

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from types import TracebackType
    from typing import Any

# Method names without underscores and in lower case, so that `flat_map` and `flatMap` are one.
_REMEDIES = {
    'map mapvalue mapvalues apply select selectexpr withcolumn assign update rename': (
        'write stream.transform(fn), where fn returns the new record'
    ),
    'flatmap flatmapvalues flatten explode': 'write stream.transform(fn), where fn yields each new record',
    'filtermap': 'write stream.transform(fn), where fn returns the new record, or None to drop it',
    'where query dropna': 'write stream.filter(fn), where fn returns true to keep the record',
    'mappartitions mapbatches flatmapbatch mapinpandas': 'write stream.batch(fn), where fn takes and returns a list',
    'keyby keyon groupby groupbykey partitionby': (
        "pass key= to the step that needs it, as in stream.aggregate({'n': agg.count()}, key='shop')"
    ),
    'window windowall timewindow tumblingwindow hoppingwindow slidingwindow sessionwindow countwindow foldwindow '
    'resample rolling': (
        "pass every=, last=, gap= or size= to aggregate, as in stream.timed('at').aggregate(fn, every='5min')"
    ),
    'reduce reducebykey fold foldfinal reducefinal': (
        'write stream.aggregate(fn, key=...), where fn(record, state=0) returns the new state'
    ),
    'agg count sum min max mean avg': "write stream.aggregate({'total': agg.sum('price')}, key=...); see rainstorm.agg",
    'statefulmap statefulflatmap mapwithstate': (
        'write stream.process(fn, key=...), where fn(record, state=None) yields results and returns the new state'
    ),
    'distinct dedup deduplicate dropduplicates': "write stream.unique('id')",
    'assigntimestampsandwatermarks withwatermark settimestamp': "write stream.timed('at', late='1min')",
    'union merge concat connect': 'write rainstorm.union(stream, other)',
    'leftjoin intervaljoin joinasof joinlookup cogroup': (
        'write @stream.join(other, key=...) above a function of a record and its match'
    ),
    'split sideoutput getsideoutput': 'write other = stream.branch(), and filter each of the two',
    'sink addsink sinkto output write writestream totopic tojson tojsonl tosql tosqlite writecsv writeparquet save '
    'saveastextfile foreach foreachbatch': (
        'write stream.run(output=PATH_OR_URL), or stream.to(path, URL or function) and then rainstorm.run()'
    ),
    'print pprint show inspect': 'stream.run() prints the results, and stream.collect() returns them',
    'df todf fetchdf todataframe topandas pl arrow': 'write stream.to_pandas(), to_polars() or to_arrow()',
    'fetchall fetchone tolist todicts topylist': (
        'write stream.collect(), which returns a list, and run a script that calls no run() with python3'
    ),
    'sort sortby sortvalues orderby limit head take sql': (
        "write a query, as in rainstorm.sql('FROM t ORDER BY price LIMIT 5', t=stream)"
    ),
    'execute start': 'write stream.run()',
}

# The same for the functions of the package.
_PACKAGE_REMEDIES = {
    'readcsv scancsv fromcsv tsv': 'write rainstorm.csv(path)',
    'read json readjson readjsonl ndjson parquet readparquet scanparquet sqlite postgres kafka table': (
        'write rainstorm.jsonl(path or URL), which also reads Parquet, tables and topics'
    ),
    'text readtext textfile stdin': 'write rainstorm.lines(path)',
    'frompandas fromarrow frompolars dataframe': "write rainstorm.sql('FROM t', t=frame)",
    'fromlist fromrecords fromiterable': 'add the steps to rainstorm.jsonl(), and call its collect(records)',
    'query execute connect': 'write rainstorm.sql(query)',
    'application dataflow flow pipeline streamexecutionenvironment tableenvironment': (
        'a job needs no such object: begin with a source, as in rainstorm.jsonl(path or URL), and end with its run()'
    ),
    'topic kafkasource fromkafka readkafka': "write rainstorm.jsonl('kafka://HOST:9092/TOPIC', follow=True)",
}

# Of the functions that steps have returned.
_returned_types: set[str] = set()


def similar_name(name: str, known: Iterable[str]) -> str | None:
    """The remedy for a typing error."""
    from difflib import get_close_matches

    similar = get_close_matches(name, list(known), n=1, cutoff=0.75)
    return f'did you mean {similar[0]}()?' if similar else None


def remedy_for(method: str) -> str | None:
    """What to write instead of a method that a stream does not have."""
    return _look_up(_REMEDIES, method)


def package_remedy(function: str) -> str | None:
    return _look_up(_PACKAGE_REMEDIES, function)


def _look_up(remedies: dict[str, str], spelling: str) -> str | None:
    name = spelling.replace('_', '').lower()
    return next((remedy for names, remedy in remedies.items() if name in names.split()), None)


def explain_chaining(fn: Any, stream_type: type) -> None:
    """Add the remedy to the error of `stream.filter(fn).transform(...)`, should it end the program.

    A decorator must return `fn` itself, so Python raises that error, and only the exception hook sees it.
    """
    if not _returned_types:
        previous = sys.excepthook

        def hook(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
            if kind is AttributeError and (remedy := _chaining_remedy(str(error), stream_type)):
                error.args = (f'{error}; {remedy}',)
            previous(kind, error, trace)

        sys.excepthook = hook
    _returned_types.add(fn.__name__ if isinstance(fn, type) else type(fn).__name__)


def _chaining_remedy(message: str, stream_type: type) -> str | None:
    owner, _, method = message.partition(' has no attribute ')
    method = method.strip("'")
    if "'" not in owner or owner.split("'")[1].rpartition('.')[2] not in _returned_types:
        return None
    remedy = f'write stream.{method}(...)' if hasattr(stream_type, method) else remedy_for(method)
    return remedy and (
        'a step such as stream.filter(fn) changes the stream in place and returns fn, so its result cannot be chained '
        f'or used as a stream unless fn is a lambda. Put each step on a line of its own: {remedy}'
    )
