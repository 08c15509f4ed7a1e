"""Judges an aggregate that an edit adds to a running total.

The total keeps its store, in which the new *partial results* are null so far (`compile/partials.py`). Merging ignores
nulls, so the new aggregate starts from now, and the others continue:

    before   SELECT k, count(*) ...            ('a', 7)
    after    SELECT k, count(*), max(v) ...    ('a', 7, NULL)

No column may combine both kinds. A new avg(v) beside count(v) would divide a sum from now on by the count of all rows.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from .kept_stores import KeptStores


def columns_from_now(stores: KeptStores, output: int) -> list[str]:
    return _columns_reading(stores, output, stores.padded_totals(output))


def mixes_periods(stores: KeptStores, output: int) -> bool:
    """Whether a column of an output depends on both new and earlier partial results of a total."""
    earlier = {}
    for store, added in stores.padded_totals(output).items():
        kept = set(range(len(stores.new.stores[store].types))).difference(added)
        earlier[store] = [position for position in kept if not _is_key(stores, store, position)]
    if not earlier:
        return False
    return not set(columns_from_now(stores, output)).isdisjoint(_columns_reading(stores, output, earlier))


def _is_key(stores: KeptStores, store: str, position: int) -> bool:
    return stores.marking({store: [position]}).of_store(store).source != stores.new_signatures.of_store(store).source


def _columns_reading(stores: KeptStores, output: int, marked: Mapping[str, Collection[int]]) -> list[str]:
    plain = stores.new_signatures.of_columns(output)
    return [name for name, value in stores.marking(marked).of_columns(output).items() if value != plain[name]]
