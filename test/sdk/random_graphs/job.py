"""A generated job, and the comparison of its sinks with those of the model."""

import json
import random
from collections import Counter, defaultdict
from pathlib import Path

from graph_model import Model

from .aggregates import aggregate, own_windows
from .before_timed import steps_before_timed
from .draft import FOLLOW, Draft, revision_of
from .keyed import join, process, unique
from .sources import source, timed, union
from .stateless import branch, reordering, stateless

MAX_RECORDS = 400  # of one stream; the model takes quadratic time
STEPS = [stateless, stateless, reordering, branch, union, timed, unique, Draft.sink, own_windows]
STEPS += [aggregate, process, join] * 3


def random_graph(chance, features):
    draft = Draft(chance, features)
    for _ in range(draft.pick(1, 1, 2, 2, 3)):
        can_wait = draft.followed or not draft.has(FOLLOW)
        (steps_before_timed if can_wait and draft.chance(0.25) else source)(draft)
    for _ in range(chance.randint(1, 7)):
        if draft.streams:
            draft.pick(*STEPS)(draft, draft.pick(*draft.streams))
    for stream in draft.streams:
        draft.sink(stream)
    return draft


class Job:
    """`script` reads `files` and should write `expected`. So should `revised`, at whatever point it takes over.

    `features` are those of draft.py that the job may use.
    """

    def __init__(self, seed, features=()):
        self.seed, chance = seed, random.Random(seed)
        while not self.adopt(self.generate(chance, features)):
            pass

    def generate(self, chance, features):
        return random_graph(chance, features)

    def adopt(self, draft):
        """Returns false if joins make the job too large."""
        self.draft, self.files, self.unordered = draft, draft.files, draft.unordered
        self.script, self.revised = draft.revisions()
        self.model = self.evaluate(self.files, 1)
        if self.model:
            self.expected, self.failures = self.model.sinks, self.model.failures
        return self.model is not None

    def evaluate(self, files, revision):
        model = Model(files, self.draft.arrivals)
        names = {'rainstorm': model}
        exec(revision_of(self.draft.prelude, revision).replace('import rainstorm', ''), names)
        for block in self.draft.blocks:
            exec(revision_of(block.model, revision), names)
            is_large = any(len(value.items) > MAX_RECORDS for value in names.values() if hasattr(value, 'newest'))
            if is_large or model.is_unspecified:
                return None
        return model

    def differences(self, sinks, is_parallel, is_ordered=True):
        """Describes each sink whose records are not those of the model."""
        for path, expected in self.expected.items():
            in_order = texts_per_key if is_parallel else texts
            arrange = in_order if is_ordered and path not in self.unordered else sorted_texts
            yield from difference(path, arrange(expected), arrange(sinks[path]))

    def write(self, folder):
        for name, text in {**self.files, 'job.py': self.script}.items():
            Path(folder, name).write_text(text)

    def sinks_in(self, folder):
        """A sink function writes one numbered file for each batch."""
        sinks = {}
        for path in self.expected:
            batches = sorted(Path(folder).glob(f'{path}.[0-9]*'), key=lambda file: int(file.suffix[1:]))
            files = batches if f'def {Path(path).stem}(' in self.script else [Path(folder, path)]
            sinks[path] = [json.loads(line) for file in files for line in file.read_text().splitlines()]
        return sinks


class Chain(Job):
    """Several keyed steps in a row, between which records wait when the graph runs in parts."""

    def generate(self, chance, features):
        draft = Draft(chance, features)
        while not draft.streams or sum(text.count('\n') for text in draft.files.values()) < 15:
            draft = Draft(chance, features)
            source(draft)
        stream = draft.streams[0]
        steps = [timed, process]
        for _ in range(2):
            steps += [draft.pick(stateless, unique, process), draft.pick(aggregate, process, join, own_windows)]
        for step in steps:
            if stream in draft.streams:
                step(draft, stream)
        for each in draft.streams:
            draft.sink(each)
        return draft


def texts(records):
    return [json.dumps(record, sort_keys=True) for record in records]


def sorted_texts(records):
    return sorted(texts(records))


def texts_per_key(records):
    groups = defaultdict(list)
    for record in records:
        groups[record['by']].append(record)
    return [text for key in sorted(groups) for text in texts(groups[key])]


def difference(path, wanted, found):
    missing, extra = (list((Counter(a) - Counter(b)).elements()) for a, b in ((wanted, found), (found, wanted)))
    if missing or extra:
        yield f'{path} has {len(found)} records for {len(wanted)}; missing {missing[:2]}, unexpected {extra[:2]}'
    elif wanted != found:
        at = next(place for place, (one, other) in enumerate(zip(wanted, found)) if one != other)
        yield f'{path} has the wrong order from record {at}: expected {wanted[at]}, found {found[at]}'
