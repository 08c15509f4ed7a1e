"""The revenue of each country and category, from CSV orders."""

import steps

import rainstorm

orders = rainstorm.csv()
orders.filter(steps.is_paid)
orders.transform(steps.price_order)
orders.aggregate(key=['country', 'category'])(steps.revenue)
orders.run()
