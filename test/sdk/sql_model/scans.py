"""Stands for the engine around the tasks that scan a table. Consecutive frames of one task may form a bundle."""

from collections import Counter, deque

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
        answers, records = [], 0
        while True:
            head, data, bundle = self.bundles.popleft()
            continues = bool(self.bundles) and self.scan.is_same_bundle(bundle, self.bundles[0][2])
            frame = {**head, 'input': 0, **({'continues': True} if continues else {})}
            answers += [found for found in self.process.ask(frame, data) if found[0]['kind'] == 'results']
            records += head['records']
            if not continues:
                break
            bundle.append({})
        assert sum(answer['records'] for answer, _ in answers) == records, 'two bundles share an answer'
        self.job.events['scan answers'] += len(answers)
        results = {}  # by the part and task of a receiver, or None for the next part
        for answer, output in answers:
            self.scan.failed += answer.get('failed', [])
            for number, task, _, section in sections_in(output):
                consumer = (self.scan.part['outputs'][number]['name'], task) if number else None
                results.setdefault(consumer, []).extend(items_in(section))
        bundle.append(results)
        self.job.events['scan'] += any(not item.is_control for items in results.values() for item in items)
        self.job.events['routed'] += any(results)
        self.scan.release()
        if self.job.is_fault():
            self.kill()


class Scan:
    """`channel` leads to the next part, which gets the results in the order of their bundles.

    By keyed part, `receivers` has a channel to each task. A report waits until those have taken the rows of its bundle.
    """

    def __init__(self, job, part, source_input, tasks):
        self.job, self.part, self.input = job, part, source_input
        self.tasks = [ScanTask(self) for _ in range(tasks)]
        self.channel, self.receivers, self.failed, self._bundles = None, {}, [], deque()
        self.reports = deque()  # each with the number of items that every channel must have taken first
        self._sent = Counter()  # by part and task
        self.bundling = 0.5  # the chance that consecutive frames of one task are one bundle

    def connect(self, name, tasks):
        """Gives the tasks of a keyed part an input for the rows, if that part is a receiver."""
        if {'kind': 'part', 'name': name} in self.part['outputs']:
            self.receivers[name] = [task.add_input({'part': self.part['name']}) for task in tasks]

    def send(self, head, data, task=None):
        if head.get('ended'):  # only the engine makes this marker, once all tasks have ended
            owners = [(name, number) for name, channels in self.receivers.items() for number in range(len(channels))]
            self._bundles.append([{consumer: [(head, data)] for consumer in (None, *owners)}])
        else:
            self._bundles.append([])
            task = self.job.rng.choice(self.tasks) if task is None else self.tasks[task]
            slots = {name: {'tasks': len(to), 'table': self.job.table_of(name)} for name, to in self.receivers.items()}
            task.bundles.append(({**head, 'slots': slots}, data, self._bundles[-1]))
        self.release()

    def is_same_bundle(self, first, second):
        """The arguments are the lists for the results of two frames."""
        place = next(n for n, results in enumerate(self._bundles) if results is first)
        return self._bundles[place + 1] is second and self.job.rng.random() < self.bundling

    def finish_bundles(self):
        """The tasks switch to a new slot table only after the bundles that the source has already made."""
        for task in self.tasks:
            while task.is_busy:
                task.step()

    def release(self):
        while self._bundles and self._bundles[0]:
            (results,) = self._bundles.popleft()
            report = results.pop(None, [])
            for (name, task), items in results.items():
                self.receivers[name][task].extend(items)
                self._sent[name, task] += len(items)
            self.reports.append((report, dict(self._sent)))
        while self.reports and self._has_taken(self.reports[0][1]):
            self.channel.extend(self.reports.popleft()[0])

    def _has_taken(self, counts):
        taken = {(name, task): sent - len(self.receivers[name][task]) for (name, task), sent in self._sent.items()}
        return all(taken[consumer] >= count for consumer, count in counts.items())
