"""The job: keeps paid orders and reshapes them. `quix_orders.py` runs the same functions."""

import rainstorm
from steps import is_paid, reshape

orders = rainstorm.jsonl()
orders.filter(is_paid)
orders.transform(reshape)
orders.run()
