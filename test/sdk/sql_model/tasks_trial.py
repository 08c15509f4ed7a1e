"""Runs a query in several tasks, and compares every committed result with DuckDB's batch answers.

Each step of the input is a transaction, so a result must be the answer after one of the steps so far.
"""

from collections import Counter
from contextlib import ExitStack
from functools import cache
from unittest import mock

from harness import opens_many_workers
from local_process import LocalProcess
from rainstorm.api import query as api
from rainstorm.hosts.scan_obstacles import described_scans
from rainstorm.runtime.query.binding import Binding
from rainstorm.runtime.query.schema import Schema
from rainstorm.sql.api import TableTypes, from_source, scan_receivers
from rainstorm.sql.parts import part_view, range_length
from rainstorm.sql.run import view
from soak import scaled
from sql_model.exchange_job import ExchangeJob
from sql_model.job import MARKER, Job
from sql_model.trial import COLUMNS, STEPS, Trial

SCRIPT = """import rainstorm
tables = {{name: rainstorm.jsonl(name) for name in {names}}}
changing = {changing}
rainstorm.sql({sql!r}, changes=changing, keys=dict.fromkeys(changing, 'id'), **tables).to('out')
"""


class TasksTrial(Trial):
    transactions = scaled(4, STEPS)
    reader_counts = ()  # from which each job draws one for each table that can be scanned; 0 does not scan it

    def __init__(self, sql, modes, seed):
        super().__init__(sql, modes, seed)
        self.events, self.lines, self.answers = Counter(), [], [Counter()]
        self.is_held_back = bool(self.plan.order) or any('watermark' in one.full_rule for one in self.plan.operators)

    @property
    def has_routed_table(self):
        return any(self.modes[name] != 'changing' and scan_receivers(self.plan, name) for name in self.plan.used)

    @opens_many_workers
    @mock.patch.object(api, 'outline_of', cache(api.outline_of))
    def run(self, tasks=3):
        names = list(self.plan.used)
        changing = [name for name in names if self.modes[name] == 'changing']
        self.script = SCRIPT.format(sql=f'/*+ EXCHANGE */ {self.sql}', names=names, changing=changing)
        graph = LocalProcess(self.script).worker.graph
        [query] = graph.steps
        followed = [name for name in names if self.modes[name] != 'bounded']
        types = from_source(TableTypes(), COLUMNS)
        schemas = [Schema(table.form, table.name in followed, types, ['id']) for table in query.tables]
        binding = Binding(schemas, self.plan)
        scans = described_scans(graph, query, binding)
        self.scannable = {side: scan['receivers'] for side, scan in enumerate(scans) if 'obstacle' not in scan}
        stored = {'digest': query.digest, 'binding': binding.encode(), 'threads': 1}
        self.members = {'followed': followed, 'unbounded': followed, 'queries': {'sql': stored}}
        with ExitStack() as stack:
            stack.enter_context(mock.patch.object(view, 'SLACK_ROWS', self.rng.choice([0, 1000])))
            if self.has_small_parts():
                stack.enter_context(mock.patch.multiple(view, PART_BYTES=60, MEASURED_ROWS_MIN=0))
                stack.enter_context(mock.patch.object(part_view, 'PART_BYTES', 1))
                stack.enter_context(mock.patch.multiple(range_length, BLOCK_ROWS_MAX=4, FIRST_ROWS=4))
            self.job = self.new_job(tasks)
            stack.callback(lambda: self.job.close())
            self.steps()
        return self

    def has_small_parts(self):
        return self.rng.random() < 0.4

    def new_job(self, tasks):
        drawn = {side: self.rng.choice(self.reader_counts) for side in self.scannable if self.reader_counts}
        readers = {side: (count, self.scannable[side] if tasks > 1 else []) for side, count in drawn.items() if count}
        common = self.rng, self.events, self.commit, readers
        if self.plan.exchanges and tasks > 1:
            return ExchangeJob(self.plan.exchanges.parts, self.script, self.members, tasks, *common)
        return Job(self.script, self.members, tasks if self.plan.partitioning else 1, *common)

    def steps(self):
        for step in range(self.transactions):
            self.transaction(step)
            if self.rng.random() < 0.15 and self.ended != self.rows.keys():
                job = self.new_job(self.rng.choice([1, 2, 3]))
                job.restore(self.job)
                self.job = job
        self.job.finish()
        assert not any(scan.failed for scan in self.job.scans.values())
        self.ended = set(self.rows)
        self.check()

    def transaction(self, step):
        names = sorted(self.rows.keys() - self.ended)
        for name in names:
            self.job.send(name, {**MARKER, 'notice': {'transaction': 'open'}})
        self.job.run(until=[self.job.reader])
        for name in names:
            self.feed(name, step)
        self.answers.append(self.batch_answer())
        for name in names:
            self.job.send(name, {**MARKER, 'notice': {'transaction': 'end'}})
            if self.modes[name] == 'bounded' and step == 2 and len(self.ended) + 1 < len(self.rows):
                self.job.send(name, {**MARKER, 'ended': True})
                self.ended.add(name)
        self.job.run(until=[self.job.reader])

    def absorb(self, name, lines):
        for some in filter(None, (lines[:3], lines[3:])):
            self.job.send(name, {'kind': 'batch', 'records': len(some)}, ''.join(some).encode())

    def commit(self, lines, is_complete):
        self.lines += lines
        for line in lines:
            change = {'before': None, 'after': line} if self.plan.append_only else line
            for side, weight in (('before', -1), ('after', 1)):
                if change[side] is not None:
                    self.result[tuple(change[side].values())] += weight
        if is_complete and not self.is_held_back:
            assert not -self.result, 'a row was retracted that had not been emitted'
            assert +self.result in self.answers, f'{+self.result} is the answer after no step'
            del self.answers[: self.answers.index(+self.result)]
