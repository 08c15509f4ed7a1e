"""Nexmark q2: the bids on auctions whose id is divisible by 123."""
from typing import Any

import rainstorm

Record = dict[str, Any]

bids = rainstorm.jsonl('bid.jsonl')


@bids.filter
def watched(bid: Record) -> bool:
    return bool(bid['auction'] % 123 == 0)


@bids.transform
def selected(bid: Record) -> Record:
    return {'auction': bid['auction'], 'price': bid['price']}


bids.run()
