"""Totals for each country, by built-in aggregations."""

import rainstorm
from rainstorm import agg

orders = rainstorm.csv()
orders.aggregate({'orders': agg.count(), 'items': agg.sum('quantity'), 'highest': agg.max('price')}, key='country')
orders.run()
