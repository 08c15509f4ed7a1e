"""Runs the TPC-H queries in five tasks while their tables change, and counts those whose state is spread.

The tasks are real, but a model stands for the engine (`sql_model`), which kills them and moves their slots at random.
DuckDB judges every committed result. Afterwards the slots are spread evenly, and task N of each part counts as node N.
A query is *spread* if no node has more than 40% of the rows that its operators and its tables keep.
The hints declare the small tables to be broadcast, and the others to be partitioned.
"""

import argparse
import json
import random
import subprocess
import sys
from collections import Counter
from contextlib import closing
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / 'operators'), str(ROOT / 'test/sdk')]

import duckdb  # noqa: E402
from tpch_tables import KEYS, create_statement, transactions, with_hints  # noqa: E402

from local_process import LocalProcess  # noqa: E402
from rainstorm.runtime.query.binding import Binding  # noqa: E402
from rainstorm.runtime.query.schema import Schema  # noqa: E402
from rainstorm.sql.api import SLOTS, Table, TableTypes, compile_query, find_tables, from_source  # noqa: E402
from sql_model.exchange_job import ExchangeJob  # noqa: E402
from sql_model.job import MARKER, Job  # noqa: E402
from sql_model.tasks_trial import SCRIPT  # noqa: E402

TASKS, SHARE_MAX = 5, 0.4
TYPES = {'BIGINT': 'int64', 'DECIMAL(15,2)': 'decimal(15,2)', 'DATE': 'date', 'VARCHAR': 'string'}


def canonical(values):
    """Numbers keep twelve digits, because the last ones of a floating-point quotient may differ."""
    return tuple(f'{float(one):.12g}' if isinstance(one, (int, float)) else one for one in values)


class Run:
    def __init__(self, data, name, seed):
        self.rng, self.duck = random.Random(seed), duckdb.connect(config={'threads': 1})
        self.sql = (data / f'{name}.sql').read_text().strip().rstrip(';')
        self.names = sorted(table.name for table in find_tables(self.sql))
        self.sql = with_hints(self.sql, self.names)
        for table in self.names:
            self.duck.execute(create_statement(data, table))
            for copy in ('deleted', 'sent'):
                self.duck.execute(f'CREATE TABLE {table}_{copy} AS FROM {table}')
            self.duck.execute(f"COPY {table} FROM '{data / table}.csv' (HEADER)")
            # With few suppliers, the generator repeats some keys of partsupp.
            first_rows = f'SELECT min(rowid) FROM {table} GROUP BY {KEYS[table]}'
            self.duck.execute(f'DELETE FROM {table} WHERE rowid NOT IN ({first_rows})')
        self.result, self.answers, self.events = Counter(), [Counter()], Counter()
        self.job = self._job()

    def _job(self):
        keys = {table: KEYS[table].split(', ') for table in self.names}
        script = SCRIPT.format(sql=self.sql, names=self.names, changing=self.names)
        script = script.replace("dict.fromkeys(changing, 'id')", repr(keys))
        [query] = LocalProcess(script).worker.graph.steps
        tables, schemas = {}, []
        for table in query.tables:
            columns = {name: TYPES[kind] for name, kind, *_ in self.duck.execute(f'DESCRIBE {table.name}').fetchall()}
            tables[table.name] = Table(columns, True, tuple(keys[table.name]), True)
            schemas.append(Schema(table.form, True, from_source(TableTypes(), columns), keys[table.name]))
        self.plan = compile_query(self.sql, tables)
        stored = {'digest': query.digest, 'binding': Binding(schemas, self.plan).encode(), 'threads': 1}
        common = script, {'followed': self.names, 'queries': {'sql': stored}}
        if self.plan.exchanges:
            return ExchangeJob(self.plan.exchanges.parts, *common, TASKS, self.rng, self.events, self._commit)
        return Job(*common, TASKS if self.plan.partitioning else 1, self.rng, self.events, self._commit)

    def _commit(self, lines, is_complete):
        for line in lines:
            for side, weight in (('before', -1), ('after', 1)):
                if line[side] is not None:
                    self.result[canonical(line[side].values())] += weight
        if is_complete:
            assert not -self.result and +self.result in self.answers, 'the result is the answer after no transaction'
            del self.answers[: self.answers.index(+self.result)]

    def _lines(self, query):
        return [line for (line,) in self.duck.execute(f'SELECT to_json(t)::TEXT FROM ({query}) t').fetchall()]

    def transaction(self, statements):
        for statement in statements:
            self.duck.execute(statement)
        self.answers.append(Counter(canonical(json.loads(line).values()) for line in self._lines(self.sql)))
        for table in self.names:
            self.job.send(table, {**MARKER, 'notice': {'transaction': 'open'}})
        self.job.run(until=[self.job.reader])
        for table in self.names:
            lines = [f'{{"op":"d","before":{row}}}\n' for row in self._lines(f'FROM {table}_sent EXCEPT FROM {table}')]
            lines += [f'{{"op":"c","after":{row}}}\n' for row in self._lines(f'FROM {table} EXCEPT FROM {table}_sent')]
            self.duck.execute(f'CREATE OR REPLACE TABLE {table}_sent AS FROM {table}')
            if lines:
                self.job.send(table, {'kind': 'batch', 'records': len(lines)}, ''.join(lines).encode())
            self.job.send(table, {**MARKER, 'notice': {'transaction': 'end'}})
        self.job.run(until=[self.job.reader])

    def rows_by_node(self):
        job, even = self.job, [slot % TASKS for slot in range(SLOTS)]
        job.fault_rate = 0
        for name in job.keyed if self.plan.exchanges else ():
            job.rescale(name, even)
        if self.plan.partitioning:
            job.rescale(even)
        stores = {store.name for store in self.plan.stores[:-1]}
        rows = Counter()
        for stage in job.stages:
            for node, task in enumerate(stage):
                task.ask({'kind': 'confirm', 'last': True})
                state = task.process.worker.built.queries[0].state.view._state
                for name in stores.intersection(state.stores):
                    rows[node] += state.stores[name].live_count(state.progress.parameters())
        return rows

    def judge(self):
        with closing(self.job):
            self.transaction([])
            changes = transactions(self.names, self.rng)
            for start in range(3):
                self.transaction([statement for statements in changes[start::3] for statement in statements])
            self.job.run(until=self.job.tasks)
            assert +self.result == self.answers[-1], 'the last result is not the answer'
            rows = self.rows_by_node()
        total = sum(rows.values())
        share = max(rows.values(), default=0) / max(total, 1)
        return 'spread' if share <= SHARE_MAX else 'not spread', total, share


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('queries', nargs='*', default=[f'q{n}' for n in range(1, 23)])
    parser.add_argument('--scale', default='0.005')
    parser.add_argument('--seed', type=int, default=1)
    options = parser.parse_args()
    data = Path(subprocess.check_output([ROOT / 'test/servers/tpch.sh', options.scale], text=True).strip())
    verdicts = Counter()
    for name in options.queries:
        run = Run(data, name, options.seed)
        verdict, rows, share = run.judge()
        verdicts[verdict] += 1
        faults = f'{run.events["kill"]} kills, {run.events["move"]} moves'
        results = f'{sum(run.result.values())} results'
        print(f'{name}: {verdict}, {share:.0%} of {rows} rows on one node; {results}, {faults}', flush=True)
    print(dict(verdicts))


if __name__ == '__main__':
    main()
