"""Nexmark q3: auctions of category 10 whose seller lives in Oregon, Idaho or California. A lookup join."""
from typing import Any

import rainstorm

Record = dict[str, Any]

auctions = rainstorm.jsonl('auction.jsonl')
people = rainstorm.jsonl('person.jsonl')


@auctions.filter
def in_category(auction: Record) -> bool:
    return bool(auction['category'] == 10)


@people.filter
def local(person: Record) -> bool:
    return person['state'] in ('OR', 'ID', 'CA')


@auctions.join(people, key='seller', other_key='id')
def suggested(auction: Record, seller: Record) -> Record:
    return {'name': seller['name'], 'city': seller['city'], 'state': seller['state'], 'auction': auction['id']}


auctions.run()
