"""A job with one query over the source 'in', which runs in the test's process and gets the engine's frames."""

from collections import Counter

from local_process import LocalProcess

PLAN = {'parallel': False, 'splitSources': []}
LINES = {'format': 'lines'}


class QueryJob:
    """`is_split` says that the source has several files, and `records` is its format in the `open` frame.

    `types` are the option of the query, `declared` those of the source, and `stored` the queries of an earlier job.
    """

    def __init__(self, query, types, is_split=False, records=LINES, declared=None, stored=None):
        self._process = process = LocalProcess(f'import rainstorm\nrainstorm.sql({query!r}, types={types!r}).to("out")')
        process.has_batch = lambda *_: False
        split = ['in'] * is_split
        ((self.described, _),) = process.ask({'kind': 'sources', 'split': split, 'queries': stored or {}})
        sources = {'in': {'follow': True, 'partitions': [], 'envelope': False, 'types': declared or {}}}
        ((compiled, _),) = process.ask({'kind': 'compile', 'sources': sources, 'stored': {}})
        assert 'error' not in compiled, compiled
        self.queries = {one['step']: one for one in compiled['queries']}
        [part] = self.described['plan']
        wanted = {'name': part['name'], 'plan': PLAN, 'outputs': part['outputs']}
        source = {'source': 'in', 'name': 'in', 'records': records, 'bounded': False, 'splits': is_split}
        members = {'followed': ['in'], 'unbounded': ['in'], 'queries': self.queries, 'dataFormat': 4}
        process.ask({'kind': 'open', 'part': wanted, 'inputs': [source], **members})
        self.lines, self.failed, self.late, self._answered = [], [], Counter(), 0

    def send(self, rows, **members):
        """Returns the results of this batch."""
        return self.send_data(''.join(f'{row}\n' for row in rows).encode(), len(rows), **members)

    def send_data(self, data, count, **members):
        return self._ask({'kind': 'batch', 'records': count, 'input': 0, **members}, data)

    def end(self):
        return self._ask({'kind': 'end'}, b'')

    def _ask(self, head, data):
        start = len(self.lines)
        for answer, results in self._process.ask(head, data):
            self.lines += results.decode().splitlines()
            self.failed += [self._answered + one['record'] for one in answer.get('failed', ())]
            self.late.update(answer.get('late', {}))
            self._answered += answer.get('records', 0)
        return self.lines[start:]
