"""A trial in which every store is compacted and sorted at every chance, and whose state has a bound."""

import json
from contextlib import closing
from unittest import mock

from rainstorm.sql.api import JSON_LINES, View
from rainstorm.sql.run.stores import StoredRows
from sql_model.trial import Trial


def always_due(store, _slack, _has_flushed):
    store._first_run = 0  # otherwise the rows that were sorted first are left alone
    return store.count > 0


class CompactedTrial(Trial):
    """`rows_max` limits a batch. DuckDB's sort happens to be stable for a few rows."""

    def __init__(self, sql, modes, seed, rows_max=Trial.rows_max):
        super().__init__(sql, modes, seed)
        self.rows_max = rows_max

    @mock.patch.multiple(StoredRows, _is_due=always_due, has_small_changes=True)
    def run(self):
        super().run()

    def flush(self):
        # An open snapshot postpones compaction until the next flush that has rows.
        compacts = self.view.needs_flush and not self.pieces
        super().flush()
        if compacts and not (self.ended or self.plan.waits_for):
            self.log.append(self.view.checkpoint())
            stored, needed = self.view.state_rows, self.rows_without_history()
            assert stored <= needed, f'{stored} rows are stored, and the current rows alone need {needed}'

    def rows_without_history(self):
        """The state of a view that has only ever seen the current rows."""
        with closing(View(self.plan, slack=0)) as view:
            for name, rows in self.rows.items():
                view.absorb(name, ''.join(f'{json.dumps(row)}\n' for row in rows.values()).encode(), JSON_LINES)
            view.flush()
            list(view.results('changes'))
            view.checkpoint()
            return view.state_rows
