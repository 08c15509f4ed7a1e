"""Nexmark q20: the bids on auctions of category 10, with their auction. A lookup join."""
from typing import Any

import rainstorm

Record = dict[str, Any]

bids = rainstorm.jsonl('bid.jsonl')
auctions = rainstorm.jsonl('auction.jsonl')


@auctions.filter
def in_category(auction: Record) -> bool:
    return bool(auction['category'] == 10)


@bids.join(auctions, key='auction', other_key='id')
def expanded(bid: Record, auction: Record) -> Record:
    return {**{field: bid[field] for field in ('auction', 'bidder', 'price', 'at')},
            'item': auction['item'], 'seller': auction['seller']}


bids.run()
