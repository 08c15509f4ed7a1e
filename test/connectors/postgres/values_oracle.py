"""Runs the same SQL in PostgreSQL and as a compiled query, and prints the outcome of each comparison as JSON.

Stdin has the `psql` command, the `tables` as their source has read them, and either `samples` or `queries`. An outcome
is 'equal', 'warned', 'refused', or a description of the difference. What PostgreSQL refuses is left out.
"""

import json
import math
import re
import subprocess
import sys
from contextlib import closing
from decimal import Decimal
from functools import partial

from rainstorm.sql.api import (
    CHANGES,
    Meaning,
    RunningTable,
    SqlError,
    Table,
    TypeCheck,
    View,
    compile_query,
    verdict_on,
)
from runner import speedups

PAIRS = 'a.id * 10 + b.id AS k, {} FROM t a, t b'
ROWS = 'id AS k, {} FROM t'
WHOLE = '0 AS k, {} FROM t'
# The query, and its expression for the column `@`. `$` is one of its values as it was written.
COMPARISONS = {
    '=': (PAIRS, 'a.@ = b.@'),
    '<': (PAIRS, 'a.@ < b.@'),
    'greatest': (PAIRS, 'greatest(a.@, b.@) = a.@'),
    '= constant': (ROWS, '@ = $'),
    '>= constant': (ROWS, '@ >= $'),
    'IN': (ROWS, '@ IN ($, NULL)'),
    'IS NULL': (ROWS, '@ IS NULL'),
    'LIKE': (ROWS, "@ LIKE '%P' OR @ LIKE 'a'"),
    'count DISTINCT': (WHOLE, 'count(DISTINCT @)'),
    'min and max': (WHOLE, 'min(@) = (array_agg(@ ORDER BY @))[1] AND max(@) > min(@)'),
    'GROUP BY': (None, 'SELECT min(id) AS k, count(*) AS v FROM t GROUP BY @'),
    'ORDER BY': (None, 'SELECT id AS k, 1 AS v FROM t ORDER BY @, id LIMIT 2'),
}
# DuckDB's `/` never truncates, so its operand has a fraction.
ARITHMETIC = {
    '+': (PAIRS, 'a.@ + b.@'),
    '-': (PAIRS, 'a.@ - b.@'),
    '*': (PAIRS, 'a.@ * b.@'),
    '* 2.5': (ROWS, '@ * 2.5'),
    '/ 0.5': (ROWS, '@ / 0.5'),
    '% 4': (ROWS, '@ % 4'),
    'round': (ROWS, 'round(@, 1)'),
    'sum': (WHOLE, 'sum(@)'),
    'avg': (WHOLE, 'avg(@)'),
}
TIMES = re.compile(r'date|time|interval')
ATTEMPT = """
    CREATE FUNCTION pg_temp.attempt(query text) RETURNS jsonb LANGUAGE plpgsql AS $$
    DECLARE found jsonb;
    BEGIN
      EXECUTE format('SELECT coalesce(jsonb_agg(q), ''[]'') FROM (%s) q', query) INTO found;
      RETURN found;
    EXCEPTION WHEN OTHERS THEN RETURN 'null';
    END $$;"""


def quoted(text):
    return "'" + text.replace("'", "''") + "'"


def parsed(text):
    return json.loads(text, parse_float=Decimal)


def postgres_rows(psql, queries):
    """The rows of each query, or None if it fails."""
    script = ATTEMPT + ''.join(f'SELECT pg_temp.attempt({quoted(one)});\n' for one in queries)
    done = subprocess.run(psql, input=script, capture_output=True, text=True, check=True)
    return [parsed(line) for line in done.stdout.splitlines()]


def run(sql, tables, is_followed=False):
    """The plan and its rows. A column gets the arithmetic that its values ask for, as in a job."""
    wider = {}
    while True:
        inputs = {name: as_table(one, wider, is_followed) for name, one in tables.items()}
        plan = verdict_on(sql, inputs, partial(compile_query, sql)).accepted_plan()
        with closing(View(plan)) as view:
            choice = absorb_all(view, plan, tables)
            if choice is None:
                return plan, rows_of(view)
        requests = {change.column: change.request for change in choice.changes}
        assert not requests.items() <= wider.items(), choice.problem
        wider.update(requests)


def as_table(facts, wider, is_followed):
    types = facts['types']
    meanings = {
        name: Meaning.from_json(one).of_column(types[name]).widened(wider.get(name))
        for name, one in facts['meanings'].items()
        if name in types
    }
    return Table(types, followed=is_followed, key=('id',), changing=True, meanings=meanings)


def absorb_all(view, plan, tables):
    """Returns the choice of the first table that asks for other arithmetic."""
    for spec in plan.inputs:
        changes = ''.join(f'{{"op":"insert","after":{row}}}\n' for row in tables[spec.name]['rows'])
        check = TypeCheck(RunningTable(spec))
        rejected = view.absorb(spec.name, changes.encode(), CHANGES, check=check).rejected
        if check.choice:
            return check.choice
        assert not rejected, f'a row of {spec.name} is rejected: {rejected[0]}'
        view.end(spec.name)
    return None


def rows_of(view):
    view.flush()
    return [parsed(line)['after'] for lines in view.results('changes') for line in lines.data.splitlines()]


def is_same(ours, theirs, tolerance=0):
    if isinstance(theirs, str) and isinstance(ours, (int, Decimal)) and '$' in theirs:
        theirs = Decimal(re.sub('[$,]', '', theirs))
        ours = round(Decimal(ours), 2)  # a product of money is money again
    if not all(isinstance(one, (int, Decimal)) for one in (ours, theirs)):
        return ours == theirs
    # A product is rounded to 20 places.
    return abs(ours - theirs) < Decimal('1e-19') or math.isclose(ours, theirs, rel_tol=tolerance) and tolerance > 0


class Samples:
    """Each operation is one query over as many columns as compile together."""

    def __init__(self, given):
        ((self.name, self.facts),) = given['tables'].items()
        self.psql, self.constants = given['psql'], {one['name']: one['values'][1] for one in given['samples']}

    def outcomes(self):
        columns = [name for name in self.facts['types'] if name != 'id']
        found = {name: {} for name in columns}
        for operation, (shape, expression) in {**COMPARISONS, **ARITHMETIC}.items():
            wanted = [name for name in columns if self.is_tried(name, operation)]
            parts = {name: self.part(expression, name, operation in ARITHMETIC) for name in wanted}
            answers = postgres_rows(self.psql, [self.query(shape, {name: parts[name]}, self.name) for name in parts])
            expected = {name: self.by_key(rows, name) for name, rows in zip(parts, answers) if rows is not None}
            # DuckDB refuses most arithmetic on the types that it holds as text.
            alone = [name for name in expected if operation in ARITHMETIC and self.is_text(name)]
            alone += [name for name in expected if name.startswith('extremes')]  # which may compile twice
            groups = [[name for name in expected if name not in alone], *([name] for name in alone)]
            for group in groups:
                for name, outcome in self.compare(shape, {name: parts[name] for name in group}, expected).items():
                    found[name][operation] = outcome
        return found

    def is_tried(self, name, operation):
        """The types that are held in their text form share one rule, so only `inet` gets every operation."""
        is_text_form = self.facts['meanings'].get(name, {}).get('kind') == 'other' and not name.startswith('a_inet')
        if name not in self.constants:  # an array
            return operation in ('=', '<') and not is_text_form
        return not is_text_form or operation in ('=', '<', '= constant', 'count DISTINCT', *ARITHMETIC)

    def is_text(self, name):
        return self.facts['meanings'].get(name, {}).get('kind') in ('other', 'json')

    def part(self, expression, name, is_arithmetic):
        text = expression.replace('@', name).replace('$', quoted(self.constants.get(name, '')))
        is_time = is_arithmetic and TIMES.match(self.facts['types'][name])
        return f'extract(epoch FROM {text})' if is_time and name != 'a_date' else text

    @staticmethod
    def query(shape, parts, table):
        if shape is None:
            body = ' UNION ALL '.join(f"SELECT '{name}' AS name, k, v FROM ({one}) q" for name, one in parts.items())
        else:
            body = 'SELECT ' + shape.format(', '.join(f'{one} AS {name}_v' for name, one in parts.items()))
        return re.sub(r'(FROM|,) t\b', rf'\1 {table}', body)

    @staticmethod
    def by_key(rows, name):
        return {row['k']: row.get('v', row.get(f'{name}_v')) for row in rows if row.get('name', name) == name}

    def compare(self, shape, parts, expected):
        if not parts:
            return {}
        types = {name: kind for name, kind in self.facts['types'].items() if name == 'id' or name in parts}
        try:
            plan, rows = run(self.query(shape, parts, 't'), {'t': {**self.facts, 'types': types}})
        except (SqlError, AssertionError) as error:
            if len(parts) == 1:
                is_refused = re.search('^invalid query|cast the column in the query|as plain text', str(error))
                return dict.fromkeys(parts, 'refused' if is_refused else f'failed: {error}')
            items = list(parts.items())
            halves = items[: len(items) // 2], items[len(items) // 2 :]
            return {name: one for half in halves for name, one in self.compare(shape, dict(half), expected).items()}
        return {name: self.outcome(plan, self.by_key(rows, name), expected[name], name) for name in parts}

    def outcome(self, plan, ours, theirs, name):
        if any(one.startswith(f'{name} of t has') for one in plan.warnings):
            return 'warned'
        tolerance = {'double': 1e-11, 'float': 1e-6}.get(plan.columns.get(f'{name}_v'), 0)
        for key in {*ours, *theirs}:
            if not is_same(ours.get(key, 'no row'), theirs.get(key, 'no row'), tolerance):
                return f'row {key} has {ours.get(key, "no row")} instead of {theirs.get(key, "no row")}'
        return 'equal'


def query_outcome(sql, tables, theirs):
    """A query whose results have no order runs as a followed one."""
    if theirs is None:
        return 'PostgreSQL refuses it'
    is_followed = not re.search(r'ORDER BY [^)]*$', sql)
    try:
        plan, ours = run(sql, tables, is_followed)
    except SqlError as error:
        return 'refused' if 'as plain text' in str(error) else f'failed: {error}'
    if plan.warnings:
        return 'warned'
    if is_followed:
        ours, theirs = (sorted(rows, key=lambda row: str(row[next(iter(plan.columns))])) for rows in (ours, theirs))
    is_equal = len(ours) == len(theirs) and all(
        one.keys() == other.keys() and all(is_same(one[name], other[name]) for name in one)
        for one, other in zip(ours, theirs)
    )
    return 'equal' if is_equal else f'{ours} instead of {theirs}'


def main():
    given = json.load(sys.stdin)
    if 'samples' in given:
        return Samples(given).outcomes()
    answers = postgres_rows(given['psql'], given['queries'])
    return {sql: query_outcome(sql, given['tables'], rows) for sql, rows in zip(given['queries'], answers)}


if __name__ == '__main__':
    speedups.install()
    print(json.dumps(main()))
