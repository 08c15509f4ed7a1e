"""Nexmark q11: the number of bids in each of a bidder's sessions."""
from typing import Any

import rainstorm

Record = dict[str, Any]

activity = rainstorm.jsonl('bid.jsonl').timed('at', late='4s')


@activity.aggregate(key='bidder', gap='10s')
def bids(bid: Record, n: int = 0) -> int:
    return n + 1


activity.run()
