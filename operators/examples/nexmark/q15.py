"""Nexmark q15: bids, distinct bidders and distinct auctions per day, overall and per price band."""
from typing import Any

import rainstorm

Record = dict[str, Any]

bids = rainstorm.jsonl('bid.jsonl').timed('at', late='4s')
EMPTY: Record = {prefix: {'bids': 0, 'bidders': set(), 'auctions': set()} for prefix in ('', 'low_', 'mid_', 'high_')}


def band(bid: Record) -> str:
    return 'low_' if bid['price'] < 10_000 else 'mid_' if bid['price'] < 1_000_000 else 'high_'


@bids.aggregate(every='1d')
def seen(bid: Record, bands: Record = EMPTY) -> Record:
    for totals in bands[''], bands[band(bid)]:
        totals['bids'] += 1
        totals['bidders'].add(bid['bidder'])
        totals['auctions'].add(bid['auction'])
    return bands


@bids.transform
def report(day: Record) -> Record:
    row = {'day': day['start'][:10]}
    for prefix, totals in day['seen'].items():
        row[f'{prefix}bids'] = totals['bids']
        row[f'{prefix}bidders'] = len(totals['bidders'])
        row[f'{prefix}auctions'] = len(totals['auctions'])
    return row


bids.run()
