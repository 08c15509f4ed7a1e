"""Delivers a source's notices, and the end of its input, to the operators that need them.

A *notice* comes with a batch and describes it. For example, `split` identifies the file or partition that the records
are from, and `transaction` says whether a database transaction is open. Notices go straight to the operators, not along
the edges of the graph. `index` is the number of the input.
"""

from __future__ import annotations

from .chunk import FOREVER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from .builder import Builder
    from .commits import CommitGroup


class Notices:
    def __init__(self, built: Builder, groups: Sequence[CommitGroup]) -> None:
        self._built = built
        self._context = built.context
        self._groups = groups

    def deliver(self, index: int, notice: dict[str, Any], is_after: bool) -> None:
        """Each notice is delivered twice: before the records of its batch, and after them."""
        if self._built.scanner:
            self._built.scanner.pass_notice(notice, is_after)
            return
        if 'clock' in notice:  # a notice of the time has no other members
            if is_after:
                for query in self._built.queries:
                    query.clock.report(self._context.inputs[index], notice['clock'])
                    query.backlogs.report(self._context.inputs[index], notice['clock'])
            return
        if notice.get('caughtUp'):
            self._context.is_caught_up = True
        self._context.split = notice.get('split')
        self._context.is_unordered = notice.get('unordered', False)
        self._context.now = None if 'now' not in notice else notice['now'] * 1000
        if 'transaction' in notice and not is_after:
            self._deliver_transaction(index, notice)
        if 'table' in notice:
            for query in self._built.queries:
                query.notify_version(self._context.inputs[index], notice['table'], is_after)
        for table in self._built.tables:
            table.notify(index, notice, is_after)
        is_about_splits = notice.get('transaction', 'open') == 'open' and 'complete' not in notice
        for feed in self._built.feeds if is_about_splits else ():
            feed.notify(index, notice, is_after)
        for clock in self._built.clocks:
            if is_about_splits and index in clock.tracked:
                notify_clock = clock.after_records if is_after else clock.before_records
                notify_clock(index, notice)

    def _deliver_transaction(self, index: int, notice: dict[str, Any]) -> None:
        for sink in self._built.transactions:
            sink.notify(index, notice)
        if self._built.row_steps:
            self._built.row_steps.notify(index, notice)
        for query in self._built.queries:
            query.notify(self._context.inputs[index], notice['transaction'])
        for group in self._groups:
            group.notify(index, notice['transaction'])

    def deliver_end(self, index: int, ended: frozenset[int]) -> None:
        """Reports the end of an input. `ended` has all the inputs that have ended, including this one."""
        origin = self._context.inputs[index]
        if not origin.is_relayed:  # otherwise further tasks of that stage may be behind
            for query in self._built.queries:
                query.notify(origin, 'end')
        for query in self._built.queries:
            query.clock.end(origin)
        for group in self._groups:
            group.notify(index, 'end')
        for entry in self._built.entries.values():
            if index in entry.producers and ended.issuperset(entry.producers):
                entry.forward(FOREVER)
        for clock in self._built.clocks:
            if index in clock.tracked:
                clock.input_ended(index)
        for inlet in self._built.inlets.values():
            if index in inlet.producers:
                inlet.advance(inlet.producers.index(index), FOREVER)

