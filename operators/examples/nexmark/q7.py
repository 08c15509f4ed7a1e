"""Nexmark q7: the highest bids of each tumbling window of 10 seconds."""
from collections.abc import Iterator
from typing import Any

import rainstorm

Record = dict[str, Any]

bids = rainstorm.jsonl('bid.jsonl').timed('at', late='4s')


@bids.aggregate(every='10s')
def highest(bid: Record, best: tuple[Record, ...] = ()) -> tuple[Record, ...]:
    if not best or bid['price'] > best[0]['price']:
        return (bid,)
    return (*best, bid) if bid['price'] == best[0]['price'] else best


@bids.transform
def rows(window: Record) -> Iterator[Record]:
    for bid in window['highest']:
        yield {field: bid[field] for field in ('auction', 'bidder', 'price', 'at')}


bids.run()
