"""Says what to write instead of the calls that users of Flink, Spark, Bytewax, Quix Streams and pandas try first."""

from __future__ import annotations

# The keywords of each function of the API, by its name. `checks_options` adds them.
KEYWORDS: dict[str, list[str]] = {}

# Names are without underscores and in lower case, so that `flat_map` and `flatMap` are one.
# These methods become a step with a function.
_STEP_REMEDIES = {
    'map mapvalue mapvalues apply select selectexpr withcolumn assign update rename drop fill fillna': (
        'write stream.transform(fn), where fn returns the new record'
    ),
    'flatmap flatmapvalue flatmapvalues flatten explode': (
        'write stream.transform(fn), where fn yields each new record, as in lambda line: (yield from line.split())'
    ),
    'filtermap filtermapvalue': 'write stream.transform(fn), where fn returns the new record, or None to drop it',
    'where query dropna filtervalue': 'write stream.filter(fn), where fn returns true to keep the record',
    'mappartitions mapbatches flatmapbatch mapinpandas': 'write stream.batch(fn), where fn takes and returns a list',
    'reduce reducebykey fold foldfinal reducefinal': (
        'write stream.aggregate(fn, key=...), where fn(record, state=0) returns the new state'
    ),
    'stateful statefulmap statefulflatmap statefulbatch mapwithstate': (
        'write stream.process(fn, key=...), where fn(record, state=None) yields results and returns the new state'
    ),
}

# These return a stream in their own library.
_STREAM_REMEDIES = {
    'keyby keyon groupby groupbykey partitionby': (
        'remove it, and pass key= to the step that needs it, as in stream.aggregate(..., key=FIELD or FUNCTION)'
    ),
    'window windowall timewindow tumble tumblingwindow foldwindow reducewindow collectwindow resample': (
        "pass every=, last=, gap= or size= to aggregate, as in stream.timed('at').aggregate(fn, every='5min')"
    ),
    'hop hoppingwindow slidingwindow rolling': "write stream.timed('at').aggregate(fn, last='1h', every='5min')",
    'session sessionwindow': "write stream.timed('at').aggregate(fn, key=..., gap='30min')",
    'countwindow tumblingcountwindow': 'write stream.aggregate(fn, key=..., size=100)',
    'final': 'remove it, since a window emits its result when it closes',
    'current': "pass emit='each' to aggregate",
    'agg': "write stream.aggregate({'total': rainstorm.agg.sum('price')}, key=...)",
    'count countfinal valuecounts': "write stream.aggregate({'count': rainstorm.agg.count()}, key=...)",
    'sum': "write stream.aggregate({'sum': rainstorm.agg.sum(FIELD)}, key=...)",
    'min minfinal': "write stream.aggregate({'min': rainstorm.agg.min(FIELD)}, key=...)",
    'max maxfinal': "write stream.aggregate({'max': rainstorm.agg.max(FIELD)}, key=...)",
    'mean avg': "write stream.aggregate({'mean': rainstorm.agg.mean(FIELD)}, key=...)",
    'distinct dedup dedupe deduplicate dropduplicates': 'write stream.unique(KEY_FIELD)',
    'assigntimestampsandwatermarks withwatermark settimestamp': "write stream.timed('at', late='1min')",
    'union merge concat connect': 'write rainstorm.union(stream, other)',
    'leftjoin intervaljoin joininterval joinwindow joinasof joinlookup enrichcached cogroup': (
        'write @stream.join(other, key=...) above a function of a record and its match'
    ),
    'split sideoutput getsideoutput': 'write other = stream.branch(), and filter each of the two',
    'sort sortby sortvalues orderby limit head take sql': (
        "write a query, as in rainstorm.sql('FROM t ORDER BY price LIMIT 5', t=stream)"
    ),
    'setparallelism rebalance rescale shuffle redistribute': (
        'remove it, and set the parallelism of the whole job with `rainstorm run FILE --tasks N`'
    ),
    'uid name': 'pass name= to the step',
}

# These end a chain of steps.
_RESULT_REMEDIES = {
    'sink addsink sinkto output write writestream totopic tojson tojsonl tosql tosqlite writecsv writeparquet save '
    'saveastextfile foreach foreachbatch': (
        'write stream.run(output=PATH_OR_URL), or stream.to(path, URL or function) and then rainstorm.run(); '
        'to write several results of one stream, begin each with branch(), as in stream.branch().filter(...).to(path)'
    ),
    'print pprint printtable show inspect': 'stream.run() prints the results, and stream.collect() returns them',
    'df todf fetchdf todataframe topandas pl arrow': 'write stream.to_pandas(), to_polars() or to_arrow()',
    'fetchall fetchone tolist todicts topylist executeandcollect': (
        'write stream.collect(), which returns a list, and run a script that calls no run() with python3'
    ),
    'execute start': 'write stream.run()',
}

# The same for the functions of the package, of which these return a stream.
_SOURCE_REMEDIES = {
    'readcsv scancsv fromcsv tsv': "write rainstorm.csv(), which reads the command's input, or csv(path)",
    'read json readjson readjsonl ndjson parquet readparquet scanparquet sqlite postgres kafka table': (
        'write rainstorm.jsonl(path or URL), which also reads Parquet, tables and topics'
    ),
    'text readtext readtextfile textfile stdin': (
        "write rainstorm.lines(), which reads the command's input, or lines(path)"
    ),
    'frompandas fromarrow frompolars dataframe': "write rainstorm.sql('FROM t', t=frame)",
    'fromlist fromrecords fromiterable fromcollection fromelements testingsource': (
        'add the steps to rainstorm.jsonl(), and call its collect(records)'
    ),
    'query execute sqlquery executesql': 'write rainstorm.sql(query)',
    'topic kafkasource fromkafka readkafka': "write rainstorm.jsonl('kafka://HOST:9092/TOPIC', follow=True)",
}

_PACKAGE_REMEDIES = {
    **_SOURCE_REMEDIES,
    'connect': 'write rainstorm.sql(query)',
    'application dataflow flow pipeline streamexecutionenvironment tableenvironment': (
        'a job needs no such object: begin with a source, as in rainstorm.jsonl(path or URL), and end with its run()'
    ),
}

INDEXING_REMEDY = (
    "a step gets one record at a time, as in stream.filter(lambda row: float(row['price']) > 10), or "
    "stream.transform(lambda row: {**row, 'total': ...})"
)
CHAIN = 'the chain'
CHAINING_REMEDY = (
    'a step such as stream.filter(fn) changes the stream in place and returns fn, so its result cannot be chained '
    'or used as a stream unless fn is a lambda. Put each step on a line of its own'
)


def remedy_for(method: str) -> str | None:
    """What to write instead of a method of another library."""
    return _look_up({**_STEP_REMEDIES, **_STREAM_REMEDIES, **_RESULT_REMEDIES}, method)


def method_remedy(method: str, stream_type: type) -> str:
    """What to write instead of any method that a stream does not have."""
    from difflib import get_close_matches

    methods = [name for name in dir(stream_type) if not name.startswith('_')]
    similar = get_close_matches(method, methods, n=1, cutoff=0.75)
    fallback = f'did you mean {similar[0]}()?' if similar else f'its methods are {", ".join(methods)}'
    return remedy_for(method) or fallback


def package_remedy(function: str) -> str | None:
    return _look_up(_PACKAGE_REMEDIES, function)


def is_source_elsewhere(function: str) -> bool:
    return _look_up(_SOURCE_REMEDIES, function) is not None


def is_step_elsewhere(method: str) -> bool:
    return _look_up(_STEP_REMEDIES, method) is not None


def is_result_elsewhere(method: str) -> bool:
    return _look_up(_RESULT_REMEDIES, method) is not None


def _look_up(remedies: dict[str, str], spelling: str) -> str | None:
    name = spelling.replace('_', '').lower()
    return next((remedy for names, remedy in remedies.items() if name in names.split()), None)
