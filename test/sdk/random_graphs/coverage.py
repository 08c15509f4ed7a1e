"""Compares the public API with what generated scripts really call, so that no step or option goes untested."""

import ast
import inspect
import re

import rainstorm
from rainstorm.graph.aggregate import Aggregate

READ = 'decides how bytes become records, before the first step'
WRITE = 'decides how the engine writes the results of the last step'
SERVER = 'needs a Kafka or PostgreSQL server, and gives the graph plain dictionaries'
CLOCKS = 'acts only on future times or silent partitions, which test_query_wrong_clocks.py gives it'
TABLES = 'belongs to tables, which have their own random edits and crashes (test_table_steps.py)'
CACHE_OPTIONS = ('cache', 'cache_ttl', 'version', 'was')
SOURCE_SETTINGS = ('types', 'splits', 'committed')
# What the generator need not use, and why.
EXEMPT = {
    **{f'{source}({option})': READ for source in ('lines', 'jsonl', 'csv') for option in ('encoding', 'skip')},
    **{f'csv({option})': READ for option in ('footer', 'null_padding', 'quote')},
    **{f'source({option})': 'is a setting of the connector that calls the function' for option in SOURCE_SETTINGS},
    **{f'csv({option})': READ for option in ('delimiter', 'header', 'decimal')},
    **{f'{source}({option})': READ for source in ('jsonl', 'csv') for option in ('columns', 'typed')},
    **{f'to({option})': WRITE for option in ('format', 'columns', 'keep', 'key', 'types', 'spreadsheet', 'again')},
    **dict.fromkeys(('to(typed)', 'to(every)', 'to(partition_by)'), WRITE),
    **dict.fromkeys(('Stream.to_csv', 'Stream.to_parquet'), WRITE),
    **dict.fromkeys(('to(compression)', 'to(delimiter)', 'to(header)'), WRITE),
    **{f'Stream.to_{library}': 'converts the results of collect()' for library in ('pandas', 'polars', 'arrow')},
    **{f'{step}({option})': CLOCKS for step in ('timed', 'aggregate') for option in ('ahead', 'skip_idle')},
    **dict.fromkeys(('changes', 'jsonl(envelope)', 'Message', 'to(apply)'), SERVER),
    **dict.fromkeys(('Stream.run', 'Stream.test', 'Stream.collect'), 'another way to start the same graph'),
    'run(max_dead_letters)': 'decides only the exit code (test_running.py)',
    'agg.median': 'has the state of agg.collect, and its own random inputs (test_aggregations.py)',
    **dict.fromkeys(('timed(history)', 'timed(key)'), 'has its own random inputs (test_query_history.py)'),
    **dict.fromkeys(('files', 'table'), TABLES),
    **{f'{step}({option})': TABLES for step in ('transform', 'batch') for option in CACHE_OPTIONS},
    **{f'{step}(table)': 'reads a second input (test_table_steps.py)' for step in ('filter', 'transform', 'batch')},
    **{f'{step}(setup)': 'only binds an argument (test_table_steps.py)' for step in ('filter', 'transform', 'batch')},
    'sql': 'has its own random queries, with DuckDB as their model (test_sql_property.py)',
    'submit': 'starts the engine on a file',
    'run(files)': 'names the files of a source without a path',
    'count(by)': 'counters are not part of the results',
}


def public_functions():
    """By name. A method has the prefix `Stream.` only if it is exempt, since `run` is a function too."""
    methods = {name: value for name, value in inspect.getmembers(rainstorm.Stream) if not name.startswith('_')}
    found = {f'Stream.{name}' if f'Stream.{name}' in EXEMPT else name: value for name, value in methods.items()}
    for prefix, module in ('', rainstorm), ('agg.', rainstorm.agg):
        found.update({prefix + name: getattr(module, name) for name in module.__all__})
    return {name: value for name, value in found.items() if inspect.isfunction(value)}


def _parameters(name, function):
    """`aggregate` passes its options on."""
    for parameter in inspect.signature(function).parameters.values():
        if (name, parameter.kind) == ('aggregate', parameter.VAR_KEYWORD):
            yield from (each for each in _parameters('', Aggregate.__init__) if each.kind == each.KEYWORD_ONLY)
        elif parameter.name != 'self':
            yield parameter


def api():
    """Each function, each of its options, and each value of an option that is annotated as a `Literal`."""
    found = set()
    for name, function in public_functions().items():
        found.add(name)
        for parameter in _parameters(name, function) if name not in EXEMPT else ():
            found.add(option := f'{name}({parameter.name})')
            for values in re.findall(r'Literal\[(.*?)\]', str(parameter.annotation)) if option not in EXEMPT else ():
                found.update(f'{name}({parameter.name}={value})' for value in values.split(', '))
    return found


def used_by(scripts):
    """What `api` lists and the scripts use. Positional arguments are named by the real signatures."""
    used, positional = set(), {}
    for name, function in public_functions().items():
        positional[name] = [parameter.name for parameter in _parameters(name, function)]
    for node in (node for script in scripts for node in ast.walk(ast.parse(script))):
        for decorator in getattr(node, 'decorator_list', ()):
            name = _name_of(getattr(decorator, 'func', decorator))
            used.update((name, f'{name}(fn)'))
        name = _name_of(node.func) if isinstance(node, ast.Call) else None
        if name in positional:
            names = positional[name]
            for option, value in (*zip(names, node.args), *((each.arg, each.value) for each in node.keywords)):
                used.update((f'{name}({option})', f'{name}({option}={ast.unparse(value)})'))
            used.add(name)
    return used


def _name_of(node):
    """The generator's streams are called s1, s2 and so on."""
    found = re.fullmatch(r'(?:rainstorm|s\d+)\.(\w+)|(agg\.\w+)', ast.unparse(node))
    return found and (found[1] or found[2])


def gaps(used):
    """Describes each difference between the API and what is used or exempt."""
    wanted = api()
    for name in sorted(wanted - used - EXEMPT.keys()):
        yield f'no generated job uses {name}; add it to random_graphs and graph_model'
    for name in sorted(EXEMPT.keys() - (wanted - used)):
        yield f'{name} is exempt, but is generated or no longer exists'
