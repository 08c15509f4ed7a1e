"""Nexmark q5: the auctions with the most bids in each sliding window of 10 seconds. One window feeds another."""
from collections.abc import Iterator
from typing import Any

import rainstorm

Record = dict[str, Any]

bids = rainstorm.jsonl('bid.jsonl').timed('at', late='4s')


@bids.aggregate(key='auction', last='10s', every='2s')
def count(bid: Record, n: int = 0) -> int:
    return n + 1


@bids.aggregate(every='2s')
def hottest(auction: Record, best: tuple[Record, ...] = ()) -> tuple[Record, ...]:
    if not best or auction['count'] > best[0]['count']:
        return (auction,)
    return (*best, auction) if auction['count'] == best[0]['count'] else best


@bids.transform
def rows(window: Record) -> Iterator[Record]:
    for auction in window['hottest']:
        yield {'start': auction['start'], 'auction': auction['auction'], 'bids': auction['count']}


bids.run()
