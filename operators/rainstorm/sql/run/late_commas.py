"""Reads a CSV column with decimal commas once a batch proves them, although an earlier batch has made it text.

After a sample of integers, `1,500` could be a thousand and a half, so the column becomes text. With `2,5` in the same
batch, it would have become a number. A bounded query must not depend on that, so `2,5` counts in any later batch too.
"""

from __future__ import annotations

from ..read.decimal_commas import COMMA_KINDS, comma_kind, is_any_number
from .guesses import NarrowTypes
from .raw_batch import RawBatch


def check_late_commas(batch: RawBatch) -> None:
    """Raises NarrowTypes."""
    guesses = batch.guesses
    if guesses.are_commas_usual is None or not guesses.is_open:
        return
    for name in guesses.typed_later:
        is_text = batch.spec.columns.get(name) == 'string' and name not in guesses.empty
        has_had_commas = any(kind in COMMA_KINDS for kind in guesses.tried.get(name, ()))
        if not is_text or has_had_commas or (name,) in guesses.mixed.settled:
            continue
        values = batch.comma_sample(name)
        if not all(map(is_any_number, values)):
            guesses.mixed.settled.add((name,))  # a word keeps it text, so no later batch needs this second read
        elif (kind := comma_kind(values, guesses.are_commas_usual)) and guesses.accepts(name, kind):
            raise NarrowTypes({name: kind}, f'the column {name} has no decimal comma in the first rows')
