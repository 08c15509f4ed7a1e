"""The job: keeps paid orders and reshapes them. `quix_orders.py` runs the same functions."""

from order_steps import is_paid, reshape

import rainstorm

orders = rainstorm.jsonl()
orders.filter(is_paid)
orders.transform(reshape)
orders.run()
