"""The functions that both engines run, and that `client.py` derives the expected results from."""


def is_paid(order):
    if order['status'] != 'paid':
        return False
    return order['quantity'] > 0


def reshape(order):
    total = order['price'] * order['quantity']
    country = order['country'].upper()
    return {'id': order['id'], 'country': country, 'total': total, 'created': order['created']}
