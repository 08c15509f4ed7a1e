"""The same totals: Polars groups each batch, and built-in aggregations combine the groups."""

import polars

import rainstorm
from rainstorm import agg

# With every type declared, Polars does not have to infer any.
TEXT = dict.fromkeys(['id', 'at', 'customer', 'country', 'category', 'currency', 'status'], str)

orders = rainstorm.csv()


@orders.batch(frame='polars', types={**TEXT, 'quantity': int, 'price': float})
def groups(frame: polars.DataFrame) -> polars.DataFrame:
    return frame.group_by('country').agg(polars.len(), polars.sum('quantity'), polars.max('price'))


orders.aggregate({'orders': agg.sum('len'), 'items': agg.sum('quantity'), 'highest': agg.max('price')}, key='country')
orders.run()
