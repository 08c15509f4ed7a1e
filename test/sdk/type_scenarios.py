"""Generates jobs whose column types are open to question, and runs them in the test's process.

A *mix* is the usual values of a column, some odd ones, and expressions that might use it. A scenario combines one or
more mixes with a position for the odd values, a kind of source and a sink.
"""

import csv
import io
import json
import random
from contextlib import redirect_stderr
from typing import Any, NamedTuple

from query_task import Task, lines, with_rebuilds
from rainstorm import _warnings
from rainstorm._decimals import detected
from rainstorm._errors import UnsupportedError
from rainstorm.graph.nodes import GraphError

ABSENT = 'absent'  # the row has no such field
DAY = '2026-03-01'
# `@` stands for the column.
ANY = ['@', 'count(@)', 'max(@)', '@::VARCHAR']
NUMBER = [*ANY, 'sum(@)', '@ + 1', '@ > 9', "@ > '30'", 'median(@)']
NUMBER += ['sum(try_cast(@ AS DOUBLE))', "coalesce(@, 'none')"]
TEXT = [*ANY, "@ LIKE 'a%'", 'upper(@)', "@ = 'ann'", "@->>'x'", 'to_json(@)']
TIME = [*ANY, 'year(@)', f"@ >= '{DAY}'", "@ <> 'TBD'"]
OBJECT = ['@', '@.x', 'sum(@.x)', 'max(@.x)', "@.x LIKE 'a%'", "@->>'x'", "@ LIKE 'a%'", 'json_keys(@)']
LIST = ['@', '@[1]', 'len(@)', 'sum(@[1])', 'list_max(@)']
COMMA = [*ANY, 'sum(@)', "string_split(@, ',')", 'sum(try_cast(@ AS DOUBLE))']


class Mix(NamedTuple):
    usual: list[Any]
    odd: list[Any]
    uses: list[str]
    formats: tuple[str, ...] = ('json', ',')  # JSON Lines, or the delimiter of a CSV file


JSON = ('json',)
CSV = (',', ';')
MIXES = {
    'fraction': Mix([9, 10, 100], [2.5], NUMBER),
    'huge': Mix([9, 10, 100], [2**70], NUMBER),
    'exact': Mix([9.5, 10.5, 0.25], [2**53 + 1], NUMBER),
    'word': Mix([9, 10, 100], ['ERR'], NUMBER),
    'word and fraction': Mix([9, 10, 100], ['ERR', 2.5], NUMBER),
    'word among fractions': Mix([9.5, 10.5, 100.25], ['ERR'], NUMBER),
    'marker': Mix([9, 10, 100], ['NA'], NUMBER),
    'sign': Mix([9, 10, 100], ['+5'], NUMBER),
    'code': Mix([9, 10, 100], ['007', '0x1F'], NUMBER),
    'exponent': Mix([9, 10, 100], ['1e5', '5.0'], NUMBER, CSV),
    'amount': Mix([9.5, 10.5, 100.25], ['$1,200.50'], NUMBER),
    'quoted': Mix([9, 10, 100], ['5'], NUMBER, JSON),
    'boolean': Mix([True, False, True], ['no'], [*ANY, 'NOT @', 'sum(@)']),
    'number among words': Mix(['ann', 'bob', 'cy'], [9, 300], [*ANY, "@ > '90'", 'median(@)', 'sum(@)']),
    'timestamp': Mix([DAY, '2026-03-02'], [f'{DAY} 10:00:00'], TIME),
    'zone': Mix([f'{DAY} 10:00:00', f'{DAY} 11:00:00'], [f'{DAY}T12:00:00+09:00'], TIME),
    'no date': Mix([DAY, '2026-03-02'], ['TBD'], TIME),
    'odd date': Mix([DAY, '2026-03-02'], ['2026/03/04'], TIME),
    'no time': Mix([f'{DAY}T12:00:00+09:00', f'{DAY}T08:00:00Z'], ['TBD'], TIME),
    'nanoseconds': Mix(['08:00:00', '09:00:00'], ['10:00:00.123456789'], [*ANY, 'hour(@)']),
    'first number': Mix([None, None], [9, 10], NUMBER),
    'first mixture': Mix([None, None], [9.5, 10, 'ERR'], NUMBER),
    'first word': Mix([None, None], ['ann'], [*TEXT, 'sum(@)']),
    'first date': Mix([None, 'NA'], [DAY], TIME),
    'first object': Mix([None, {}], [{'x': 9}, {'x': 10}], [*OBJECT, 'max(@.X)'], JSON),
    'first list': Mix([None, None], [[9, 10]], LIST, JSON),
    'first member': Mix([{'x': None, 'y': None}], [{'x': 9, 'y': 'a'}], OBJECT, JSON),
    'new column': Mix([ABSENT], [9], ['*'], JSON),
    'new member': Mix([{'x': 9}, {'x': 10}], [{'x': 1, 'y': True}], OBJECT, JSON),
    'object among words': Mix(['ann', 'bob'], [{'x': 9}], TEXT, JSON),
    'object among documents': Mix(['{"x": 1}', '{"x": 2}'], [{'x': 9}], TEXT, JSON),
    'object among numbers': Mix([9, 10, 100], [{'x': 9}], NUMBER, JSON),
    'word among objects': Mix([{'x': 9}, {'x': 10}], ['ann'], OBJECT, JSON),
    'word among JSON': Mix([{'x': 9}, [1]], ['ann'], [*TEXT, "@ LIKE 'a%' OR (@->>'x') = '9'"], JSON),
    'word in member': Mix([{'x': 9}, {'x': 10}], [{'x': 'ERR'}, {'x': 2.5}], OBJECT, JSON),
    'sign in member': Mix([{'x': 9}, {'x': 10}], [{'x': '+5'}], OBJECT, JSON),
    'two levels': Mix([{'x': 9}, {'x': 10}], [{'x': 'ERR'}, 'ann'], OBJECT, JSON),
    'word among lists': Mix([[9], [10, 2]], ['ann'], LIST, JSON),
    'map': Mix([{'1': 9}, {'2': 10}], [{'3': 2.5}], ['@', "@['1']", 'cardinality(@)', 'json_keys(@)'], JSON),
    'comma': Mix([9, 10], ['2,4'], COMMA, CSV),
    'sure comma': Mix([9, 10], ['2,05', '1.234,5'], COMMA, CSV),
    'comma among points': Mix([9.5, 10.5], ['2,4'], COMMA, CSV),
    'comma among words': Mix(['ann', 7], ['2,05'], COMMA, CSV),
    'first comma': Mix([None, None], ['2,4'], COMMA, CSV),
    'thousands': Mix([9, 10], ['1,500', '2,5'], COMMA, CSV),
    'point': Mix([9, 10], ['1.200'], COMMA, CSV),
}
POSITIONS = ('sample', 'batch', 'batches')  # the last gives each odd row a batch of its own, and restarts in between
SOURCES = ('bounded', 'followed', 'pipe', 'bounded pipe')  # a pipe cannot be read again
SINKS = ('jsonl', 'csv', 'parquet')


class Scenario(NamedTuple):
    uses: tuple[tuple[str, str], ...]  # the mix and the expression of each column
    format: str
    position: str
    source: str
    sink: str

    def __str__(self):
        uses = ' & '.join(f'{mix}: {use}' for mix, use in self.uses)
        return ' | '.join([uses, *self[1:]])

    @property
    def query(self):
        items = []
        for n, (_, use) in enumerate(self.uses):
            items.append(use if use == '*' else f'{use.replace("@", f"v{n}")} AS r{n}')
        table = 't' if self.format == 'json' else "csv('in')"
        is_grouped = any(use.startswith(('count', 'max', 'sum', 'median')) for _, use in self.uses)
        return f'SELECT {", ".join(items)} FROM {table}{" GROUP BY ALL" * is_grouped}'

    def rows(self, part):
        """`part` is 'usual' or 'odd'."""
        columns = [getattr(MIXES[mix], part) for mix, _ in self.uses]
        rows = []
        for place in range(max(map(len, columns))):
            row = {f'v{n}': values[place % len(values)] for n, values in enumerate(columns)}
            rows.append({'id': place, **{name: value for name, value in row.items() if value != ABSENT}})
        return rows


def random_scenario(seed, mix, columns=1):
    """The first column has this mix."""
    dice = random.Random(f'{seed} {mix}')
    file_format = dice.choice(MIXES[mix].formats)
    others = [name for name in MIXES if file_format in MIXES[name].formats]
    mixes = [mix, *dice.choices(others, k=columns - 1)]
    uses = tuple((name, dice.choice(MIXES[name].uses)) for name in mixes)
    return Scenario(uses, file_format, dice.choice(POSITIONS), dice.choice(SOURCES), dice.choice(SINKS))


class ScenarioTask(Task):
    def __init__(self, scenario, sample, wider):
        self.wider = wider
        self.is_followed = 'bounded' not in scenario.source
        self.can_rebuild = 'pipe' not in scenario.source
        self._sink = scenario.sink
        if scenario.format != 'json':
            names = list(sample[0])
            columns = [[str(row[name]) for row in sample if row[name] is not None] for name in names]
            decimals = detected(columns, scenario.format)
            self.layout = {'format': 'csv', 'delimiter': scenario.format, 'names': names, 'decimals': decimals}
        super().__init__(scenario.query, sample)

    def script(self, types):
        return super().script(types).replace('"out"', f'"out", format={self._sink!r}')

    def text_of(self, rows):
        if not self.layout:
            return lines(rows)
        text = io.StringIO()
        csv.writer(text, delimiter=self.layout['delimiter'], lineterminator='\n').writerows(map(dict.values, rows))
        return text.getvalue().encode()


def run(scenario, sample, batches):
    """Returns the task after its last batch, and after the rebuilds that it has asked for."""

    def attempt(wider):
        task = ScenarioTask(scenario, sample, wider).send(sample)
        for n, batch in enumerate(batches):
            (task.restart() if n else task).send(batch)
        return task if task.is_followed else task.end()

    return attempt(()) if 'pipe' in scenario.source else with_rebuilds(attempt)


def outcome(scenario):
    """The types, rows, dead letters, warnings and rebuilds of a scenario, or its error. Empty members are left out."""
    usual = scenario.rows('usual')
    odd = scenario.rows('odd')
    batches = {'sample': [], 'batch': [odd], 'batches': [[row] for row in odd]}[scenario.position]
    _warnings._reported.clear()
    try:
        with redirect_stderr(io.StringIO()) as log:
            task = run(scenario, usual if batches else usual + odd, batches)
    except (UnsupportedError, GraphError) as error:
        return {'error': str(error).partition('\n')[0]}
    plan = task.binding.plan
    notes = (task.stored['sql']['plan'] or {}).get('notes', ())
    found = {
        'types': plan.inputs[0].columns,
        'rows': task.results,
        'rejected': task.failed,
        'warnings': sorted({*plan.warnings, *notes, *log.getvalue().splitlines()}),
        'rebuilds': [request['columns'] for request in task.wider],
    }
    return json.loads(json.dumps({name: value for name, value in found.items() if value}))
