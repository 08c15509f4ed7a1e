"""Nexmark q13: bids enriched from a side table. A lookup join with a computed key."""
from typing import Any

import rainstorm

Record = dict[str, Any]

bids = rainstorm.jsonl('bid.jsonl')
side = rainstorm.jsonl('side.jsonl')


@bids.join(side, key=lambda bid: bid['auction'] % 1000, other_key='key')
def labelled(bid: Record, row: Record) -> Record:
    return {**{field: bid[field] for field in ('auction', 'bidder', 'price', 'at')}, 'value': row['value']}


bids.run()
