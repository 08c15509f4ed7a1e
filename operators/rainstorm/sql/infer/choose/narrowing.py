"""The candidates of a sampled place that only text or JSON holds, such as temperatures beside the word ERR.

They are its readings, which may reject rows. Only a followed query takes one that does. A bounded query fails instead,
because its user can correct it and run it again.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from ....formats.data_types import format_type, parse_type
from ...duckdb.text import default_alias
from ...read.type_names import sql_type
from ...read.wider_types import is_number, with_text_for_null
from ..column_types import BESIDE_OBJECTS, BESIDE_WORDS, NARROWEST, Candidate
from ..profile.orders import are_signed_numbers
from ..profile.places import path_to, type_at
from ..question import Picks, QueryTable, Question, Verdict
from .columns import can_narrow


def may_reject(question: Question) -> bool:
    return any(table.is_followed for table in question.tables)


def narrower_candidates(question: Question) -> Picks:
    picks = []
    for side, table in enumerate(question.tables):
        picks += [(side, found) for found in _candidates_of(table) if may_reject(question) or not found.example]
    return tuple(picks)


def _candidates_of(table: QueryTable) -> Iterator[Candidate]:
    types = table.types
    if not (types.sample and types.is_sampled):
        return
    undecided = table.guessed.difference(types.changed) & {table.time, *table.uses.query.computed_among(types.columns)}
    for name in filter(undecided.__contains__, types.columns):
        column_type = types.type_of(name)
        for reading in types.sample.narrower_readings(name, column_type):
            rule = BESIDE_WORDS if reading.example else NARROWEST
            if type_at(column_type, reading.place) != ('string',):
                rule = BESIDE_OBJECTS
            yield Candidate(name, reading.kind, rule, place=reading.place, example=reading.example)


def narrower_types(question: Question, verdict: Verdict) -> Iterator[Picks]:
    for side, candidate in narrower_candidates(question):
        if can_narrow(verdict.types[side], candidate):
            yield ((side, candidate),)


def exposes_members(question: Question, picks: Picks) -> bool:
    """Whether the last pick makes a struct or list whose members have candidates of their own."""
    side, outer = picks[-1]
    if outer.place is None:
        return False
    depth = len(outer.place)
    places = [inner.place or () for inner in _candidates_of(question.tables[side]) if inner.column == outer.column]
    return any(len(place) > depth and place[:depth] == outer.place for place in places)


def numbers_for_json(question: Question, verdict: Verdict, is_accepted: Callable[[Picks], bool]) -> Picks:
    """DuckDB rounds JSON to compare it with 30, so numbers beside an object stay JSON only if text is accepted too."""
    reads_json = any('json' in kind for spec in verdict.accepted_plan().inputs for kind in spec.columns.values())
    found: Picks = ()
    for side, number in narrower_candidates(question) if reads_json and may_reject(question) else ():
        is_json = type_at(verdict.types[side].type_of(number.column), number.place or ()) == ('json',)
        if not (is_json and is_number(parse_type(number.kind))):
            continue
        as_text = side, number._replace(kind='string')
        if not is_accepted((*found, as_text)) and is_accepted((*found, (side, number))):
            found += ((side, number),)
    return found


def numbers_with_signs(question: Question, verdict: Verdict, is_accepted: Callable[[Picks], bool]) -> Picks:
    """CSV numbers beside `+5` are numbers instead of text if the query orders them.

    Groups would merge the code +49 with 49, so they need a negative number to show that these are amounts.
    """
    picks = []
    for side, table in enumerate(question.tables):
        sample = table.types.sample
        if not (sample and sample.dialect.is_csv and b'"+' in sample.lines):
            continue
        for name in verdict.types[side].doubts:
            values = sample.values(('string',), (name,))
            uses = table.uses.of(('string',), (name,))
            has_negative = any(re.match(r'-\d', str(value)) for value in values)
            if are_signed_numbers(values) and uses.is_compared and (has_negative or not uses.is_grouped):
                lossless = (found for found in _candidates_of(table) if not found.example)
                picks += [(side, found) for found in lossless if found.column == name]
    return tuple(picks)


def rejection_notes(question: Question, picks: Picks) -> list[str]:
    notes = []
    for side, candidate in picks:
        if not candidate.example:
            continue
        name = '.'.join(path_to(candidate.column, candidate.place or ()))
        kind = sql_type(format_type(with_text_for_null(parse_type(candidate.kind))))
        notes.append(
            f'{name} of {default_alias(question.tables[side].name)} is read as {kind}, because the query cannot use '
            f'values such as {candidate.example}; their rows become dead letters. To confirm that, declare the type '
            f'with {question.option}'
        )
    return notes
