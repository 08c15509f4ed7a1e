"""Stands for the engine around the tasks that scan a table. Each frame of the source is a bundle for any of them."""

from collections import deque

from channel import items_in, sections_in
from local_process import LocalProcess


class ScanTask:
    """It has no log. `bundles` has its frames, each with the list for its results."""

    def __init__(self, scan):
        self.scan, self.job, self.bundles, self.process = scan, scan.job, deque(), None

    @property
    def is_busy(self):
        return bool(self.bundles)

    def kill(self):
        if self.process is not None:
            self.process.worker.built.queries[0].state.close_view()
        self.process = None

    def step(self):
        if self.process is None:
            part = {'name': self.scan.part['name'], 'plan': self.job.request, 'outputs': self.scan.part['outputs']}
            self.process = LocalProcess(self.job.script)
            self.process.has_batch = lambda *_: bool(self.bundles)
            opening = {'part': part, 'inputs': [self.scan.input], 'dataFormat': 4, **self.job.members}
            self.process.ask({'kind': 'open', **opening})
        head, data, bundle = self.bundles.popleft()
        answers = [found for found in self.process.ask({**head, 'input': 0}, data) if found[0]['kind'] == 'results']
        assert sum(answer['records'] for answer, _ in answers) == head['records'], 'two bundles share an answer'
        items = []
        for answer, output in answers:
            self.scan.failed += answer.get('failed', [])
            items += [item for *_, section in sections_in(output) for item in items_in(section)]
        bundle.append(items)
        self.job.events['scan'] += any(not item.is_control for item in items)
        self.scan.release()
        if self.job.is_fault():
            self.kill()


class Scan:
    """`channel` leads to the next part, which gets the results in the order of their bundles."""

    def __init__(self, job, part, source_input, tasks):
        self.job, self.part, self.input = job, part, source_input
        self.tasks = [ScanTask(self) for _ in range(tasks)]
        self.channel, self.failed, self._bundles = None, [], deque()

    def send(self, head, data, task=None):
        if head.get('ended'):  # only the engine makes this marker, once all tasks have ended
            self._bundles.append([[(head, data)]])
        else:
            self._bundles.append([])
            task = self.job.rng.choice(self.tasks) if task is None else self.tasks[task]
            task.bundles.append((head, data, self._bundles[-1]))
        self.release()

    def release(self):
        while self._bundles and self._bundles[0]:
            self.channel.extend(self._bundles.popleft()[0])
