"""Edits a running script while its process is killed at random, and compares every commit with DuckDB's batch answers.

An edit either continues with the stored state, or is refused and reads all input again. In both cases, all outputs
must be the answers of the new script after the same transaction, and never those of an earlier one than before.
"""

import json
import random
from collections import Counter
from copy import copy

from channel import sections_in
from harness import opens_many_workers
from local_process import LocalProcess
from rainstorm.state.store import IncompatibleJobError
from sql_model.job import MARKER, Job, Task
from sql_model.queries import random_edit
from sql_model.trial import Trial

EDITS = 3
SCRIPT = 'from rainstorm.api.script import declare_script\ndeclare_script({!r}, {{}}, {{}})'
FOLLOWED = "follow := true, types := {id: 'BIGINT', k: 'BIGINT', v: 'BIGINT', ts: 'TIMESTAMP'}"
OPTIONS = {'appending': FOLLOWED, 'changing': f"{FOLLOWED}, key := 'id', changes := true"}


class OutputsTask(Task):
    def deliver(self, data):
        self.job.take_results([(output, lines) for output, _, _, lines in sections_in(data)], not self.has_parts)


class OutputsJob(Job):
    task_type = OutputsTask


class EditTrial(Trial):
    def __init__(self, script, modes, seed):
        self.script, self.rng, self.modes = script, random.Random(seed), dict(zip('ab', modes))
        self.rows, self.history = {'a': {}, 'b': {}}, {'a': [], 'b': []}
        self.events, self.job = Counter(), None

    @opens_many_workers
    def run(self):
        try:
            self.rebuild()
            for step in range(EDITS + 1):
                if step:
                    self.edit()
                self.transaction(step)
        finally:
            if self.job is not None:
                self.job.close()
        return self

    def python_file(self):
        views, queries = self.script
        sources = {name: f"FROM source('{name}.jsonl', {OPTIONS[mode]})" for name, mode in self.modes.items()}
        statements = [f'CREATE VIEW {name} AS {query}' for name, query in {**sources, **views}.items()]
        statements += [f"COPY ({query}) TO 'out{n}'" for n, query in enumerate(queries)]
        return SCRIPT.format(';\n'.join(statements))

    def start(self, members):
        if self.job is not None:
            self.job.close()
        self.job = OutputsJob(self.python_file(), members, 1, self.rng, self.events, self.commit)
        self.job.fault_rate = 0.2
        self.events['kills'] += self.events.pop('kill', 0)  # each version gets its own share

    def edit(self):
        old, self.script = self.job, random_edit(self.rng, self.script)
        self.start(old.members)
        self.job.reader.log, self.job.reader.needs_marker = old.reader.log, True
        self.answers = [self.batch_answers()]
        try:
            self.settle()
            self.events['continued'] += 1
        except IncompatibleJobError:
            self.job.reader.process = None
            self.rebuild()
            self.events['rebuilt'] += 1

    def rebuild(self):
        """The input comes either from sources that mark its end, or through another stage."""
        self.start(self.compiled())
        reader, is_relayed = self.job.reader, self.rng.random() < 0.5
        self.results, self.answers = [Counter() for _ in self.script[1]], []
        notice = {} if is_relayed else {'notice': {'transaction': 'open'}}
        for described in reader.inputs:
            described['relayed' if is_relayed else 'snapshot'] = True
        for source in self.rng.sample(self.job.sources, len(self.job.sources)):
            self.job.run(until=[reader])
            for lines in self.history[source[0]]:
                self.job.send(source, {'kind': 'batch', 'records': len(lines), **notice}, ''.join(lines).encode())
            self.job.run(until=[reader])
            if not is_relayed:
                self.job.send(source, {**MARKER, 'notice': {'transaction': 'end'}})
        self.answers = [self.batch_answers()]
        if is_relayed:
            reader.run({**MARKER, 'restored': True, 'caughtUp': True})
        self.settle()

    def compiled(self):
        process = LocalProcess(self.python_file())
        names = process.stream['plan'][0]['sources']
        facts = {'follow': True, 'envelope': False, 'partitions': [], 'types': {}}
        ((answer, _),) = process.ask({'kind': 'compile', 'sources': dict.fromkeys(names, facts), 'stored': {}})
        assert 'error' not in answer, answer
        [query] = answer['queries']
        self.outputs = query['plan']['outputs']
        return {'followed': names, 'unbounded': names, 'queries': {query['step']: query}}

    def transaction(self, step):
        for source in self.job.sources:
            self.job.send(source, {**MARKER, 'notice': {'transaction': 'open'}})
        self.job.run(until=[self.job.reader])
        for name in self.rows:
            self.feed(name, step)
        self.answers.append(self.batch_answers())
        for source in self.job.sources:
            self.job.send(source, {**MARKER, 'notice': {'transaction': 'end'}})
        self.settle()

    def absorb(self, name, lines):
        for some in filter(None, (lines[:3], lines[3:])):
            self.history[name].append(some)
            for source in (one for one in self.job.sources if one[0] == name):
                self.job.send(source, {'kind': 'batch', 'records': len(some)}, ''.join(some).encode())

    def settle(self):
        self.job.run(until=[self.job.reader])
        assert self.results == self.answers[-1], f'{self.results} is not {self.answers[-1]} in {self.script}'

    def commit(self, sections, is_complete):
        assert self.answers or not sections, f'{sections} came before the input had been read again'
        for output, lines in sections:
            for line in map(json.loads, lines.splitlines()):
                change = {'before': None, 'after': line} if self.outputs[output]['appendOnly'] else line
                for side, weight in (('before', -1), ('after', 1)):
                    if change[side] is not None:
                        self.results[output][tuple(change[side].values())] += weight
        if sections and is_complete:
            self.results = [Counter({row: n for row, n in one.items() if n}) for one in self.results]
            assert self.results in self.answers, f'{self.results} are the answers after no step of {self.script}'
            del self.answers[: self.answers.index(self.results)]

    def batch_answers(self):
        views, queries = self.script
        ctes, alone, answers = ', '.join(f'{name} AS ({query})' for name, query in views.items()), copy(self), []
        for query in queries:
            alone.sql = f'WITH {ctes} FROM ({query})'
            answers.append(alone.batch_answer())
        return answers
