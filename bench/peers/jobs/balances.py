"""The running balance of each of 50,000 customers, with one result for each CSV order."""

import shapes

import rainstorm

orders = rainstorm.csv()
orders.transform(shapes.charge)
orders.aggregate(key='customer', emit='each')(shapes.balance)
orders.run()
