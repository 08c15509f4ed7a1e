"""A script that is compiled as the engine would have it, and run in any number of tasks with faults at random."""

import json
from collections import Counter
from random import Random

from local_process import LocalProcess
from rainstorm.runtime.query.binding import Binding
from sql_model.exchange_job import ExchangeJob
from sql_model.job import MARKER, Job

SCRIPT = """from rainstorm.api.script import declare_script
results = declare_script({!r}, {{}}, {{}})
if results is not None:
    results.to('out')
"""


def compiled(sql, samples=None, **request):
    """The Python file, the names of its followed sources, and the compiled query. `samples` has rows by source."""
    script = SCRIPT.format(sql)
    process = LocalProcess(script)
    sources, data = {}, b''
    for source in process.stream['sources']:
        facts = sources[source['name']] = {'partitions': [], 'envelope': False, 'follow': source['follow']}
        if source['name'] in (samples or {}):
            lines = as_lines(samples[source['name']])
            facts.update(sample=[len(data), len(data) + len(lines)], isAll=False)
            data += lines
    head = {'kind': 'compile', 'sources': sources, 'stored': {}, 'mayPartition': True, **request}
    ((answer, _),) = process.ask(head, data)
    assert 'error' not in answer, answer
    return script, [name for name, facts in sources.items() if facts['follow']], answer['queries'][0]


def as_lines(rows):
    return ''.join(f'{row if isinstance(row, str) else json.dumps(row)}\n' for row in rows).encode()


class SharedQuery:
    """`readers` tasks scan each table that can be scanned. `lines` has all results, each with its output."""

    def __init__(self, sql, tasks=1, readers=0, seed=0, samples=None, fault_rate=0):
        self.script, followed, self.query = compiled(sql, samples)
        self.members = {'followed': followed, 'unbounded': followed, 'queries': {self.query['step']: self.query}}
        self.rng, self.events, self.lines, self._fault_rate = Random(seed), Counter(), [], fault_rate
        self.job = self._new_job(tasks, readers)

    def _new_job(self, tasks, readers):
        is_keyed = tasks > 1 and ('exchanges' in self.query or 'key' in self.query['partitioning'])
        scans = {side: scan for side, scan in enumerate(self.query['scans']) if readers and 'obstacle' not in scan}
        scanned = {side: (readers, scan['receivers'] if is_keyed else []) for side, scan in scans.items()}
        common = self.rng, self.events, self._take, scanned
        if 'exchanges' in self.query and tasks > 1:
            parts = Binding.decode(self.query['binding']).plan.exchanges.parts
            job = ExchangeJob(parts, self.script, self.members, tasks, *common)
        else:
            job = Job(self.script, self.members, tasks if 'key' in self.query['partitioning'] else 1, *common)
        job.fault_rate = self._fault_rate
        return job

    def _take(self, lines, is_complete):
        self.lines += lines

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.job.close()

    def send(self, source, *rows, **tags):
        self.job.send(source, {'kind': 'batch', 'records': len(rows), **tags}, as_lines(rows))

    def notify(self, source, **notice):
        self.job.send(source, {**MARKER, 'notice': notice})

    def restore(self, tasks, readers=0):
        saved, self.job = self.job, self._new_job(tasks, readers)
        self.job.restore(saved)

    def rows(self):
        """The present results once all input has been processed, each as a tuple of its values that are not null."""
        self.job.run(until=self.job.tasks)
        rows = Counter()
        for line in self.lines:
            output = (line['output'],) if 'output' in line else ()
            values = {name: value for name, value in line.items() if name != 'output'}
            change = values if 'op' in values else {'before': None, 'after': values}
            for side, weight in (('before', -1), ('after', 1)):
                if change[side] is not None:
                    rows[(*output, *(value for value in change[side].values() if value is not None))] += weight
        assert not -rows, 'a row was retracted that had not been emitted'
        return sorted(rows.elements(), key=repr)
