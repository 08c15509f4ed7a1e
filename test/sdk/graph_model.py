"""A naive model of the graph API for bounded input, written from its specification. It shares no code with the package.

A script runs against the model with `Model(files)` in place of the module `rainstorm`. Each step is evaluated at once,
over the complete list of its input: there are no watermarks, batches, partitions or eviction. Times are whole
microseconds, read from Unix seconds. A function that raises `Rejected` fails its record.
"""
import fnmatch
import inspect
import json
import re
from copy import deepcopy
from datetime import datetime, timedelta
from itertools import count
from types import SimpleNamespace
from typing import Any, NamedTuple, Optional

SECOND = 1_000_000
NEVER = float('inf')
RECORD, TIMER, EXPIRY = range(3)  # their order at equal times


class Item(NamedTuple):
    record: Any
    time: Optional[int] = None
    split: Optional[str] = None


class Timer(NamedTuple):
    when: Any
    name: Optional[str] = None


def duration(text):
    number, unit = re.fullmatch(r'(\d+)(ms|s)', text or '0s').groups()
    return int(number) * {'ms': 1000, 's': SECOND}[unit]


def iso(time):
    return (datetime(1970, 1, 1) + timedelta(microseconds=time)).isoformat() + 'Z'


def key_of(key, record):
    if key is None or callable(key):
        return key and key(record)
    return record[key] if isinstance(key, str) else tuple(record[field] for field in key)


def key_fields(key, value):
    if key is None:
        return {}
    if callable(key):
        return {'key': value}
    return {key: value} if isinstance(key, str) else dict(zip(key, value))


def defaults(fn):
    return [parameter.default for parameter in inspect.signature(fn).parameters.values()]


def by_time(items):
    return sorted(items, key=lambda item: item.time)


def decorator(method):
    """Lets `method(stream, fn, **options)` be used as `@stream.method` and as `@stream.method(**options)`."""
    def use(self, fn=None, **options):
        if fn is None:
            return lambda fn: use(self, fn, **options)
        method(self, fn, **options)
        return fn
    return use


class Model:
    """Stands in for the module. `files` maps names to text; `sinks` maps paths to the records written."""

    timer = Timer

    def __init__(self, files):
        self.files = files
        self.sinks = {}
        self.failures = 0

    def jsonl(self, path):
        names = sorted(fnmatch.filter(self.files, path))
        return Stream(self, [Item(json.loads(line), None, name)
                             for name in names for line in self.files[name].splitlines()])

    def union(self, *streams):
        items = deepcopy([item for stream in streams for item in stream.items])
        if streams[0].newest is None:
            return Stream(self, items)
        return Stream(self, by_time(items), max(stream.newest for stream in streams))

    def run(self):
        pass

    def call(self, fn, *arguments):
        """What `fn` yields and what it returns, or None if it fails."""
        yielded = []
        try:
            result = fn(*deepcopy(arguments))
            while inspect.isgenerator(result):
                yielded.append(deepcopy(next(result)))
        except StopIteration as stop:
            result = stop.value
        except Exception as error:
            if type(error).__name__ != 'Rejected':
                raise
            self.failures += 1
            return None
        return yielded, result

    def results(self, fn, *arguments):
        yielded, returned = self.call(fn, *arguments) or ([], None)
        return yielded if returned is None else [returned]


class Stream:
    """`newest` is the highest time of any record here or upstream, or None if the stream is untimed."""

    def __init__(self, model, items, newest=None):
        self.model, self.items, self.newest = model, items, newest
        self.rejected = None

    def set_results(self, items):
        self.items = items
        if self.newest is not None:
            self.newest = max([self.newest, *(item.time for item in items)])

    def branch(self):
        return Stream(self.model, deepcopy(self.items), self.newest)

    def late(self):
        return Stream(self.model, self.rejected)

    def to(self, path):
        self.model.sinks[path] = deepcopy([item.record for item in self.items])
        return self

    def with_watermarks(self, field, late):
        """Each record with its time, and the watermark of its own split before it."""
        newest = {}
        for record, _, split in self.items:
            time = round(record[field] * SECOND)
            yield Item(record, time), newest.get(split, -NEVER) - duration(late)
            newest[split] = max(time, newest.get(split, time))

    def timed(self, time, late):
        items = list(self.with_watermarks(time, late))
        self.rejected = [Item(item.record) for item, watermark in items if item.time < watermark]
        self.items = by_time(item for item, watermark in items if item.time >= watermark)
        self.newest = max((item.time for item in self.items), default=-NEVER)
        return self

    @decorator
    def filter(self, fn):
        self.items = [item for item in self.items if any(self.model.results(fn, item.record))]

    @decorator
    def transform(self, fn):
        self.items = [item._replace(record=result)
                      for item in self.items for result in self.model.results(fn, item.record)]

    @decorator
    def batch(self, fn, size=None):
        self.items = [item._replace(record=result) for item in self.items for result in fn([deepcopy(item.record)])]

    def unique(self, key, ttl=None):
        kept, first = [], {}
        for item in self.items:
            value = key_of(key, item.record)
            if value not in first or ttl is not None and item.time >= first[value] + duration(ttl):
                first[value] = item.time
                kept.append(item)
        self.items = kept
        return self

    @decorator
    def aggregate(self, fn, key=None, time=None, late=None, every=None, last=None, gap=None, emit='end', ttl=None):
        every, last, gap = duration(every), duration(last or every), duration(gap)
        groups, current, running = [], {}, []

        def result(group):
            bounds = {'start': iso(group.start), 'end': iso(group.end)} if every or gap else {}
            return {**key_fields(key, group.key), **bounds, fn.__name__: deepcopy(group.state)}

        items = [(item, -NEVER) for item in self.items]
        if time is not None:
            items = list(self.with_watermarks(time, late))
            if emit == 'end':
                items.sort(key=lambda pair: pair[0].time)
        for (record, at, split), watermark in items:
            value = key_of(key, record)
            starts = range(at // every * every, max(at, watermark) - last, -every) if every else [None]
            for start in starts:
                group = current.get((value, start))
                if group is None or at is not None and at > group.last_moment:
                    group = current[value, start] = SimpleNamespace(
                        key=value, start=start if every else at, state=deepcopy(defaults(fn)[1]), last_moment=NEVER)
                    groups.append(group)
                group.state = fn(deepcopy(record), group.state)
                if every:
                    group.end, group.last_moment = start + last, start + last - 1
                elif gap:
                    group.end, group.last_moment = at, at + gap - 1
                elif ttl:
                    group.last_moment = at + duration(ttl) - 1
                running.append(Item(result(group), at, split))
        if emit == 'each':
            self.items = running
        elif every or gap or ttl:
            self.set_results(by_time(Item(result(group), group.last_moment) for group in groups))
        else:
            self.items, self.newest = [Item(result(group)) for group in groups], None

    @decorator
    def process(self, fn, key=None, on_timer=None, ttl=None):
        states, results, numbers = {}, [], count()
        # The agenda maps a name to its place in time, its key and its record or timer. Timers that are due together
        # fire in the order they were set; if timers set them at the same time, in that of the records behind them.
        agenda = {number: ((item.time or 0, RECORD, number), key_of(key, item.record), item)
                  for number, item in enumerate(self.items)}
        while agenda:
            place, value, event = agenda.pop(min(agenda, key=lambda name: agenda[name][0]))
            now, kind = place[:2]
            expires_now = ('expiry', value) in agenda and agenda['expiry', value][0][0] == now
            if kind == EXPIRY or kind == RECORD and expires_now:
                states.pop(value, None)
                agenda = {name: entry for name, entry in agenda.items() if entry[0][1] == RECORD or entry[1] != value}
            if kind == EXPIRY:
                continue
            state = states.get(value, defaults(fn)[1])
            if kind == RECORD:
                origin, ended, item = place[2], False, event
                outcome = self.model.call(fn, event.record, state)
            else:
                origin, ended, item = place[4], now >= self.newest, Item(None, now)
                fired = SimpleNamespace(key=value, name=event.name, at=iso(now), ended=ended)
                outcome = self.model.call(on_timer, fired, state)
            if outcome is None:
                continue
            yielded, states[value] = outcome
            if kind == RECORD and ttl is not None:
                agenda['expiry', value] = (now + duration(ttl), EXPIRY), value, None
            for each in yielded:
                if not isinstance(each, Timer):
                    results.append(item._replace(record=each))
                elif each.when is None:
                    agenda.pop(('timer', value, each.name), None)
                elif not ended:
                    due = now + duration(each.when) if isinstance(each.when, str) else round(each.when * SECOND)
                    due_place = max(due, now), TIMER, now, kind, origin, next(numbers)
                    agenda['timer', value, each.name] = due_place, value, each
        self.set_results(results)

    def join(self, other, key, other_key=None, before=None, after=None, every=None, latest=False):
        def add(fn):
            keeps_right, keeps_left = (default is None for default in defaults(fn))
            left = [(item, key_of(key, item.record)) for item in self.items]
            right = [(item, key_of(other_key or key, item.record)) for item in other.items]
            if latest:
                calls = as_of(left, right, duration(before) if before else NEVER)
            elif before or after or every:
                calls = within(left, right, duration(before), duration(after), duration(every))
            else:
                calls = lookup(left, right)
            self.set_results([place._replace(record=result) for place, a, b in calls
                              if (a is not None or keeps_right) and (b is not None or keeps_left)
                              for result in self.model.results(fn, a and a.record, b and b.record)])
            if latest or before or after or every:
                self.newest = max(self.newest, other.newest)
            return fn
        return add


# Each kind of join lists the calls of a full outer join in order: an item with the result's time, and the two sides.

def lookup(left, right):
    for a, key in left:
        for b in [b for b, other in right if key is not None and key == other] or [None]:
            yield a, a, b
    for b, other in right:
        if other is None or other not in [key for _, key in left]:
            yield Item(None), None, b


def as_of(left, right, age):
    for a, key in left:
        matches = [b for b, other in right if key is not None and key == other and a.time - age <= b.time <= a.time]
        yield a, a, matches[-1] if matches else None


def within(left, right, before, after, every):
    def matches(a, b):
        return a.time // every == b.time // every if every else a.time - before <= b.time <= a.time + after

    def last_chance(item, reach):
        return (item.time // every + 1) * every - 1 if every else item.time + reach

    # A record's place in the merged input is its time, its side (`other` first) and its position on that side.
    left = [(a, key, (a.time, 1, number)) for number, (a, key) in enumerate(left)]
    right = [(b, key, (b.time, 0, number)) for number, (b, key) in enumerate(right)]
    pairs = [(a, b, here, there) for a, key, here in left for b, other, there in right
             if key is not None and key == other and matches(a, b)]
    matched = {place for pair in pairs for place in pair[2:]}
    calls = [((max(a.time, b.time), RECORD, max(places), min(places)), a, b) for a, b, *places in pairs]
    # Without `after`, a record has had its last chance when it is read, because `other` comes first.
    calls += [((last_chance(a, after), TIMER if after or every else RECORD, place), a, None)
              for a, _, place in left if place not in matched]
    calls += [((last_chance(b, before), TIMER, place), None, b) for b, _, place in right if place not in matched]
    return [(Item(None, order[0]), a, b) for order, a, b in sorted(calls, key=lambda call: call[0])]
