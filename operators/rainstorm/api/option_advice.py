"""Says what to write instead of a keyword argument, such as one of Flink, Bytewax, Quix Streams or pandas."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from difflib import get_close_matches

from ..graph.aggregations import Aggregation

# Our keywords, with the spellings of other libraries: in lower case, and without underscores. A spelling may stand
# for several keywords, of which a function has only one.
SPELLINGS = {
    'late': 'lateness allowedlateness grace gracems delay maxdelay watermark outoforderness maxoutoforderness '
    'waitforsystemduration',
    'time': 'ts timestamp eventtime timefield timecolumn tsgetter timestampextractor timestampassigner clock',
    'time_format': 'format dateformat pattern',
    'idle': 'idleness withidleness idletimeout',
    'key': 'by on keys keyby keyon groupby subset partitionby primarykey pk lefton',
    'other_key': 'righton rightkey',
    'every': 'period interval tumble',
    'gap': 'timeout timeoutms session sessiongap inactivity inactivitygap inactivitygapms',
    'size': 'count batchsize maxsize n',
    'zone': 'tz timezone',
    'offset': 'alignto origin',
    'ttl': 'within window expire expiry expires retention statettl',
    'before': 'backward backwardms lower lowerbound',
    'after': 'forward forwardms upper upperbound',
    'latest': 'asof',
    'name': 'stepid uid id',
    'concurrency': 'capacity workers maxworkers threads',
    'retries': 'retry maxretries attempts',
    'follow': 'tail watch stream streaming continuous',
    'delimiter': 'sep separator delim fielddelimiter',
    'skip': 'skiprows',
    'footer': 'skipfooter',
    'header': 'headers hasheader names fieldnames',
    'columns': 'usecols fields',
    'output': 'to sink out path',
}

_TAKING_URLS = ('to', 'lines', 'csv', 'jsonl')

_WINDOWS = "for windows, write every='1h', and for sliding ones last='1h', every='5min', with time='ts' unless timed"
_KEYED_STATE = (
    'for state by key, write stream.process(fn, key=...), where fn(record, state=None) yields results and returns '
    'the new state'
)
# What takes more than another keyword: the functions, the spellings and the remedy. `{value}` is the argument.
_REMEDIES = (
    ('aggregate', 'step stepms slide hop', "write every= for the step, and last= for the length, as in last='1h'"),
    ('aggregate', 'window windower freq duration durationms length', _WINDOWS),
    (
        'aggregate process',
        'initial initializer init builder default zero state',
        "the initial state is the default of the function's second parameter, as in def total(record, state=0)",
    ),
    ('filter transform batch', 'key keyby by state', _KEYED_STATE),
    ('timed aggregate', 'unit timeunit epoch precision', 'remove it, since the size of a Unix time gives its unit'),
    ('transform', 'expand', 'yield each new record from the function'),
    ('process unique', 'timeout', 'write ttl={value}'),
    (
        'join',
        'on lefton',
        'write @stream.join(other, key={value}) above a function of a record and its match, which returns the result',
    ),
    (
        'join',
        'how type',
        "a join is inner, unless its function's parameters have defaults: def fn(record, match=None) is a left join",
    ),
    ('join', 'within window', 'write before={value}, after={value}, or every={value} to join within tumbling windows'),
    (
        'lines csv jsonl source',
        'reload',
        'reload= is an option of the join: write stream.join(table, key=..., reload={value})',
    ),
    ('csv jsonl', 'dtype dtypes types schema parsedates', "convert fields in a step, as in float(row['price'])"),
    (
        'lines csv jsonl',
        'topic topics brokers bootstrapservers brokeraddress groupid consumergroup autooffsetreset startingoffset',
        "name the topic and its options in the path, as in 'kafka://HOST:9092/TOPIC?start=latest&group=NAME'",
    ),
    (
        'to',
        'mode append overwrite ifexists',
        "remove it, and run the job with --overwrite to replace a file, or end a table's or folder's URL with "
        "'?again=append' to add to it",
    ),
    ('to to_csv to_parquet', 'index', 'remove it, since a stream has no index'),
    ('', 'parallelism tasks partitions', 'set the parallelism of the whole job, with `rainstorm run FILE --tasks N`'),
)


def unknown_option(function: str, option: str, value: object, keywords: Mapping[str, Sequence[str]]) -> str:
    """The error for `function(option=value)`. `keywords` has those of each function of the API."""
    own = [name for name in keywords[function] if name != 'fn']
    remedy = remedy_for_option(function, option, value, keywords)
    clauses = [f'{function}() has no option {option}=', remedy, f'its options are {", ".join(own)}']
    return '; '.join(clause for clause in clauses if clause)


def remedy_for_option(function: str, option: str, value: object, keywords: Mapping[str, Sequence[str]]) -> str | None:
    if function == 'aggregate' and isinstance(value, Aggregation):
        return f"built-in aggregations go in a dictionary, as in aggregate({{{option!r}: agg.count()}}, key='shop')"
    spelling = option.replace('_', '').lower()
    for functions, spellings, remedy in _REMEDIES:
        applies = not functions or function in functions.split()
        if applies and spelling in spellings.split():
            return remedy.replace('{value}', repr(value))
    own = keywords[function]
    for name in own:
        if spelling in SPELLINGS.get(name, '').split():
            # Quix Streams counts milliseconds, and says so in the keyword.
            unit = ", with a duration such as '10s'" if option.endswith('_ms') else ''
            return f'write {name}={unit}'
    owners = [f'{other}()' for other, names in keywords.items() if option in names]
    if owners:
        return f'{option}= is an option of {", ".join(owners)}'
    similar = get_close_matches(option, own, n=1, cutoff=0.7)
    if similar:
        return f'did you mean {similar[0]}=?'
    if function in _TAKING_URLS:
        spelled = str(value).lower() if isinstance(value, bool) else 'VALUE'
        return f"an option of a connector goes in the URL, as in 'URL?{option}={spelled}'"
    return None
