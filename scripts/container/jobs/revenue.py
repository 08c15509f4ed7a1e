"""The revenue of each country, as a first job for the cluster in `compose.yaml`."""

import rainstorm

orders = rainstorm.csv()
orders.aggregate({'revenue': rainstorm.agg.sum('price')}, key='country')
orders.run()
