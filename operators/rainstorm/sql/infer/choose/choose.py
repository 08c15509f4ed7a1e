"""Takes the first candidates from the table of rules that a query accepts, and would not misread.

1. Whether a query accepts a type depends on no row, so a recovery decides as the first run did.
2. Columns interact, as in `a + b`, so fallbacks are searched for together. No other choice backtracks.
3. The queries that read the results must accept the types too, unless they are invalid anyway.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection
from functools import partial
from heapq import heappop, heappush
from itertools import count

from ..profiles import merge
from ..question import Picks, Question, Verdict
from ..running import Choice, RunningTable
from .accepts import Accepts
from .candidates import RULES, Fallbacks
from .columns import with_stored_sample, without_sample
from .misreadings import TextOrderError
from .narrowing import exposes_members, narrower_candidates, rejection_notes
from .shapes import quote_notes

Judge = Callable[[Picks], Verdict]


def choose(question: Question, virtual_columns: Collection[str] = ()) -> Verdict:
    """The types and the plan of a query, or its error. It gives up at once if one of `virtual_columns` is missing."""
    accepts = Accepts(question)
    asks_readers = question.has_readers and bool(narrower_candidates(question))
    for with_readers in (True, False) if asks_readers else (False,):  # (3)
        judge = partial(accepts.judged, with_readers=with_readers)
        picks, verdict = _Search(question, judge, virtual_columns).run()
        if verdict.error is None:
            break
    else:
        return verdict

    for rule in RULES:
        if rule.preferred:
            is_accepted = partial(_is_accepted, judge, picks)
            picks = _with_accepted(judge, picks, rule.preferred(question, judge(picks), is_accepted))
    verdict = judge(picks)
    plan = verdict.accepted_plan()
    plan.notes += quote_notes(question, verdict) + rejection_notes(question, picks)
    return verdict._replace(types=list(map(without_sample, verdict.types)))


def choose_for_batch(table: RunningTable) -> Choice:
    """The answer of each rule whose kind of value is in the profiles, up to the first that asks for a change."""
    found = frozenset[str]().union(*(profile.kinds for profile in table.profiles.values()))
    choice = Choice()
    for rule in RULES:
        for kind in filter(found.__contains__, rule.for_batch):
            earlier = choice
            choice = rule.for_batch[kind](table)
            choice.cause = choice.cause or kind
            choice.learned = merge(earlier.learned, choice.learned)
            choice.rejected |= earlier.rejected
            choice.notes |= earlier.notes
            if choice.changes or choice.refusal:
                return choice
    return choice


def postponed(question: Question) -> Verdict:
    """The types to store while some table has no columns. They keep what `choose` will need of their samples."""
    picks = narrower_candidates(question)
    types = []
    for side, table in enumerate(question.tables):
        types.append(with_stored_sample(table.types, [candidate for own, candidate in picks if own == side]))
    return Verdict(types, {})


def _is_accepted(judge: Judge, picks: Picks, more: Picks) -> bool:
    return judge(picks + more).error is None


def _with_accepted(judge: Judge, picks: Picks, preferred: Picks) -> Picks:
    if _is_accepted(judge, picks, preferred):
        return picks + preferred
    for pick in preferred:
        if _is_accepted(judge, picks, (pick,)):
            picks += (pick,)
    return picks


class _Search:
    """Finds the cheapest fallbacks that make a query valid (2).

    A set of them is extended only if it has made progress: it has led to a new error, or exposed nested members.
    """

    def __init__(self, question: Question, judge: Judge, virtual_columns: Collection[str]) -> None:
        self._question = question
        self._judge = judge
        self._virtual_columns = virtual_columns
        # The costs in descending order, a serial number, the picks, and the fallbacks that are yet to be added.
        self._queue: list[tuple[list[int], int, Picks, Fallbacks | None]] = []
        self._serial = count()
        self._trials = Counter[object]()

    def run(self) -> tuple[Picks, Verdict]:
        reported = self._judge(())
        errors = set()
        self._push([], (), None)
        while self._queue:
            costs, _, picks, fallbacks = heappop(self._queue)
            verdict = self._judge(picks)
            error = verdict.error
            if error is None or error.unknown_name.lower() in self._virtual_columns:
                return picks, verdict
            if fallbacks:
                self._extend(costs, picks, fallbacks)
                continue
            if _explains_better(picks, verdict, reported):
                reported = verdict
            if isinstance(reported.error, TextOrderError) and reported.error.may_need_words:
                break
            if error.identity not in errors or exposes_members(self._question, picks):
                errors.add(error.identity)
                # Listing fallbacks is slow, so that waits until all cheaper ones have failed.
                for further in filter(None, (rule.fallbacks for rule in RULES)):
                    self._push([*costs, further.cost], picks, further)
        return (), reported

    def _extend(self, costs: list[int], picks: Picks, fallbacks: Fallbacks) -> None:
        """`costs` already include one of these fallbacks."""
        budget = fallbacks, sum(cost > fallbacks.cost for cost in costs)
        if self._trials[budget] >= fallbacks.trials_max:
            return
        for more in fallbacks.offer(self._question, self._judge(picks)):
            self._trials[budget] += 1
            self._push(costs + [fallbacks.cost] * (len(more) - 1), picks + more, None)

    def _push(self, costs: list[int], picks: Picks, fallbacks: Fallbacks | None) -> None:
        heappush(self._queue, (sorted(costs, reverse=True), next(self._serial), picks, fallbacks))


def _explains_better(picks: Picks, verdict: Verdict, reported: Verdict) -> bool:
    """The first error is reported, unless alternatives make the query compile, or it has a name that no type fixes."""
    assert verdict.error is not None and reported.error is not None
    are_alternatives = [candidate.is_alternative for _, candidate in picks]
    if all(are_alternatives):
        return verdict.plan is not None and reported.plan is None
    return not any(are_alternatives) and bool(verdict.error.unknown_name) and not reported.error.unknown_name
