"""Nexmark q19: the ten highest bids of each auction."""
from collections.abc import Iterator, Sequence
from typing import Any

import rainstorm

Record = dict[str, Any]

bids = rainstorm.jsonl('bid.jsonl').timed('at', late='4s')


@bids.aggregate(key='auction')
def top(bid: Record, best: Sequence[Record] = ()) -> Sequence[Record]:
    # Bids arrive in time order and the sort is stable, so the earlier wins a tie.
    return sorted([*best, bid], key=lambda each: -each['price'])[:10]


@bids.transform
def ranked(auction: Record) -> Iterator[Record]:
    for rank, bid in enumerate(auction['top'], 1):
        yield {**{field: bid[field] for field in ('auction', 'bidder', 'price', 'at')}, 'rank': rank}


bids.run()
