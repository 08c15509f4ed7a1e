"""Stands in for `rainstorm.Stream`. Options that cannot change a result, such as `concurrency`, are ignored."""

from copy import deepcopy

from . import joins
from .aggregate import Aggregate, Builtins, Function
from .items import ARRIVAL, NEVER, SECOND, Item, by_time, defaults, duration, time_of, value_of
from .process import Process
from .values import parsed
from .windows import Windows


def decorator(method):
    """Lets `method(stream, fn, **options)` be used as `@stream.method` and as `@stream.method(**options)`."""

    def use(self, fn=None, **options):
        if fn is None:
            return lambda fn: use(self, fn, **options)
        method(self, fn, **options)
        return self if isinstance(fn, dict) else fn

    return use


class Stream:
    """`newest` is the highest time of any record here or upstream, or None if the stream is untimed.

    While `is_whole`, a failure takes all values of its source record with it. That ends at the first branch, union,
    or step with state or `rate`.
    """

    follows_batch = False

    def __init__(self, model, items, newest=None, is_whole=False):
        self.model, self.items, self.newest, self.is_whole = model, items, newest, is_whole
        self.rejected = None

    def _set_results(self, items):
        self.items, self.is_whole = items, False
        if self.newest is not None:
            self.newest = max([self.newest, *(item.time for item in items)])

    def _map(self, results_of, ends_whole, is_batch=False):
        results, failed = [], set()
        for item in self.items:
            failures = self.model.failures
            results += [item._replace(record=result) for result in results_of(item.record)]
            if self.model.failures > failures:
                failed.add(item.origin)
        self.is_whole &= not ends_whole
        self.follows_batch |= is_batch
        if self.is_whole and self.follows_batch and any(item.origin in failed for item in results):
            self.model.is_unspecified = True  # the other values are dropped only if they can be traced
        self.items = [item for item in results if not (self.is_whole and item.origin in failed)]

    def branch(self):
        self.is_whole = False
        return Stream(self.model, deepcopy(self.items), self.newest)

    def late(self):
        return Stream(self.model, self.rejected)

    def to(self, path):
        self.is_whole = False
        path = f'{path.__name__}.jsonl' if callable(path) else path
        self.model.sinks[path] = deepcopy([item.record for item in self.items])
        return self

    @decorator
    def filter(self, fn, stateful=False, concurrency=None, timeout=None, retries=0, rate=None):
        self._map(lambda record: [record] * any(self.model.results(fn, record, retries=retries)), stateful or rate)

    @decorator
    def transform(self, fn, stateful=False, concurrency=None, timeout=None, retries=0, rate=None):
        self._map(lambda record: self.model.results(fn, record, retries=retries), stateful or rate)

    @decorator
    def batch(
        self,
        fn,
        size=None,
        types=None,
        stateful=False,
        concurrency=None,
        timeout=None,
        retries=0,
        rate=None,
    ):
        """Results may not depend on where batches end, so each record is a batch of its own."""

        def call(record):
            return fn([{**record, **{name: parsed(record.get(name), kind) for name, kind in (types or {}).items()}}])

        self._map(lambda record: sum(self.model.results(call, record, retries=retries), []), stateful or rate, True)

    def _with_watermarks(self, time, time_format, late, idle):
        """Each item with its time, and the watermark of its own split before it."""
        newest, heard = {}, {}
        for item in self.items:
            now = item.arrival and item.arrival * SECOND
            at = now if time is ARRIVAL else time_of(value_of(time, item.record), time_format)
            highest = newest.get(item.split, -NEVER)
            if idle and now and now - heard.get(item.split, now) >= duration(idle):
                highest = max(highest, now - duration(idle))
            yield item._replace(time=at), highest - late
            newest[item.split], heard[item.split] = max(at, highest), now

    def timed(self, time, late=None, idle=None, time_format=None, time_zone=None, name=None):
        items = list(self._with_watermarks(time, time_format, NEVER if late is None else duration(late), idle))
        self.is_whole = False
        self.rejected = [Item(item.record) for item, watermark in items if item.time < watermark]
        self.model.late_records += len(self.rejected)
        self.items = by_time(item for item, watermark in items if item.time >= watermark)
        self.newest = max((item.time for item in self.items), default=-NEVER)
        return self

    def unique(self, key, ttl=None, name=None, was=None):
        kept, first = [], {}
        for item in self.items:
            value = value_of(key, item.record)
            if value not in first or ttl is not None and item.time >= first[value] + duration(ttl):
                first[value] = item.time
                kept.append(item)
        self._set_results(kept)
        return self

    @decorator
    def aggregate(
        self, fn, key=None, time=None, time_format=None, late=None, idle=None, on_late=None, every=None, last=None,
        zone=None, offset=None, gap=None, size=None, ttl=None, emit='end', merge=None, stateful=False, name=None,
        was=None, version=1, upgrade=None, repeatable=True, time_zone=None,
    ):  # fmt: skip
        reducer = Builtins(fn) if isinstance(fn, dict) else Function(fn, name)
        windows = every and Windows(every, last, zone, offset)
        self.is_whole = False
        step = Aggregate(self.model, reducer, key, windows, gap, size, ttl, merge)
        items = [(item, -NEVER) for item in self.items]
        if time is not None:
            is_patient = late is None and on_late is None  # the input of the model is always short
            items = list(self._with_watermarks(time, time_format, NEVER if is_patient else duration(late), idle))
            if emit == 'end':
                items.sort(key=lambda pair: pair[0].time)
        for item, watermark in items:
            if not step.add(item, watermark):
                self.model.late_records += 1
                if on_late:
                    on_late(item.record)
        if emit == 'each':
            self.items = step.running()
        elif emit != 'end':
            self._set_results(step.early(duration(emit), self.newest))
        elif size:
            self.items = step.counted(self.newest)
        elif every or gap or ttl:
            self._set_results(step.final())
        else:
            self.items, self.newest = step.totals(), None

    @decorator
    def process(
        self, fn, key=None, on_timer=None, ttl=None, name=None, was=None, version=1, upgrade=None, repeatable=True
    ):
        self._set_results(Process(self, fn, key, on_timer, ttl).run())

    def join(
        self, other, key, other_key=None, before=None, after=None, every=None, offset=None, latest=False, reload=None,
        name=None, was=None,
    ):  # fmt: skip
        def add(fn):
            other.is_whole = False
            keeps_right, keeps_left = (default is None for default in defaults(fn))
            left = [(item, value_of(key, item.record)) for item in self.items]
            right = [(item, value_of(other_key or key, item.record)) for item in other.items]
            if latest:
                calls = joins.as_of(left, right, duration(before) if before else NEVER)
            elif before or after or every:
                calls = joins.within(left, right, *map(duration, (before, after, every, offset)))
            else:
                calls = joins.lookup(left, right)
            self._set_results([
                place._replace(record=result)
                for place, a, b in calls
                if (a is not None or keeps_right) and (b is not None or keeps_left)
                for result in self.model.results(fn, a and a.record, b and b.record)
            ])  # fmt: skip
            if latest or before or after or every:
                self.newest = max(self.newest, other.newest)
            return fn

        return add
