"""The functions that both engines run, and that `client.py` derives the expected results from."""

from typing import Any

Order = dict[str, Any]


def is_paid(order: Order) -> bool:
    if order['status'] != 'paid':
        return False
    quantity: int = order['quantity']
    return quantity > 0


def reshape(order: Order) -> Order:
    total = order['price'] * order['quantity']
    country = order['country'].upper()
    return {'id': order['id'], 'country': country, 'total': total, 'created': order['created']}
