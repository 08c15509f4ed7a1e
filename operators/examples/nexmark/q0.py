"""Nexmark q0: every bid, without its channel."""
from typing import Any

import rainstorm

Record = dict[str, Any]

bids = rainstorm.jsonl('bid.jsonl')


@bids.transform
def selected(bid: Record) -> Record:
    return {field: bid[field] for field in ('auction', 'bidder', 'price', 'at')}


bids.run()
