"""Nexmark q8: people who registered and opened an auction in the same 10 seconds. A window join."""
from typing import Any

import rainstorm

Record = dict[str, Any]

people = rainstorm.jsonl('person.jsonl').timed('at', late='4s')
auctions = rainstorm.jsonl('auction.jsonl').timed('at', late='4s')


@people.join(auctions, key='id', other_key='seller', every='10s')
def sellers(person: Record, auction: Record) -> Record:
    return person


@people.aggregate(key=['id', 'name'], every='10s')
def opened(person: Record, n: int = 0) -> int:
    return n + 1


@people.transform
def selected(seller: Record) -> Record:
    return {field: seller[field] for field in ('id', 'name', 'start')}


people.run()
