"""A trial over timed tables in which every flush is checked: it must have given exactly the rows that are due."""

import json
import re
from collections import Counter
from contextlib import closing
from unittest import mock

from rainstorm.sql.api import JSON_LINES, View, compile_query
from rainstorm.sql.run.stores import StoredRows
from sql_model.compacted_trial import always_due
from sql_model.trial import Trial, table

LATE = 4  # seconds, as in `table`


def as_written(sql):
    """The text in braces is only for the batch query, where it names the order of arrival."""
    return re.sub(r'\{.*?\}', '', sql)


def as_batch(sql):
    return re.sub('[{}]', '', sql)


class TimedTrial(Trial):
    """With `waits`, the first column of a result is its time in seconds, which the watermarks must pass."""

    def __init__(self, sql, modes, seed, waits=True):
        super().__init__(as_written(sql), modes, seed)
        self.sql, self.waits = as_batch(sql), waits
        assert self.plan.warnings == [], self.plan.warnings

    def run(self):
        if self.rng.random() < 0.3:
            return super().run()
        with mock.patch.multiple(StoredRows, _is_due=always_due, has_small_changes=True):
            return super().run()

    def watermark(self):
        return min(map(self.watermark_of, self.rows))

    def watermark_of(self, name):
        return max((int(row['ts'][-2:]) for row in self.rows[name].values()), default=0) - LATE

    def check(self):
        expected = self.batch_answer()
        if self.waits and not self.ended:
            expected = Counter({row: count for row, count in expected.items() if row[0] < self.watermark()})
        assert +self.result == expected, f'extra: {self.result - expected}, missing: {expected - self.result}'
        if self.ended:
            super().check()


def stored_rows(sql, rounds, mode='timed', unflushed=0):
    """The rows in all stores after each flush. A round has ten rows, with five keys and ten seconds.

    Each round ends with a flush, except for the first `unflushed` ones.
    """
    counts = []
    ends = [10 * (number + 1) for number in range(unflushed, rounds)]
    plan = compile_query(as_written(sql), dict.fromkeys('ab', table(mode)))
    with closing(View(plan, slack=0)) as view, mock.patch.object(StoredRows, '_is_due', always_due):
        for start, end in zip([0, *ends], ends):
            times = ((n, f'1970-01-01T00:{n // 60:02}:{n % 60:02}') for n in range(start, end))
            lines = ''.join(json.dumps({'id': n, 'k': n % 5, 'v': n % 2, 'ts': ts}) + '\n' for n, ts in times)
            for name in plan.used:
                view.absorb(name, lines.encode(), JSON_LINES)
            view.flush()
            list(view.results('changes'))
            view.checkpoint()
            counts.append(view.state_rows)
    return counts
