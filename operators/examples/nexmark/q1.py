"""Nexmark q1: every bid, with its price converted from dollars to euros."""
from typing import Any

import rainstorm

Record = dict[str, Any]

bids = rainstorm.jsonl('bid.jsonl')


@bids.transform
def in_euros(bid: Record) -> Record:
    return {'auction': bid['auction'], 'bidder': bid['bidder'], 'price': bid['price'] * 0.908, 'at': bid['at']}


bids.run()
