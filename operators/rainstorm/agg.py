"""Built-in aggregations, for `stream.aggregate({'orders': agg.count(), 'revenue': agg.sum('price')}, key='shop')`.

`field` is a field name or a function of the record. Numeric text is read as a number, which is printed as it was
written. None, NaN and empty text are missing values, which every aggregation skips. A record that lacks the field
fails, unless `optional=True` makes that a missing value. `where` is a function that chooses the records for one
aggregation. A record that fails in one aggregation counts in none.
"""

from __future__ import annotations

from .graph.aggregations import (
    Aggregation,
    ApproxDistinct,
    Collect,
    Count,
    Distinct,
    Extreme,
    FirstOrLast,
    Mean,
    Median,
    Quantile,
    Sum,
    Top,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ._steps import Field
    from .graph.aggregations import Where

__all__ = [
    'Aggregation',
    'approx_distinct',
    'approx_quantile',
    'collect',
    'count',
    'distinct',
    'first',
    'last',
    'max',
    'mean',
    'median',
    'min',
    'sum',
    'top',
]


def count(field: Field | None = None, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The number of records, or of those that have a value in `field`.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.count(where=lambda order: order['price'] > 1)})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        1
    """
    return Count('count', field, where, optional, False)


def sum(field: Field, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The exact decimal sum; 0 without values. It is an int if all values are, and otherwise a float.

    A sum that is too large for a float to hold its decimals is a Decimal.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.sum('price')})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        2.3
    """
    return Sum('sum', field, where, optional)


def mean(field: Field, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The arithmetic mean, as a float; None without values.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.mean('price')})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        1.15
    """
    return Mean('mean', field, where, optional)


def median(field: Field, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The middle value, or the mean of the middle two, as a float; None without values.

    The state holds all values, and each result sorts them; see `approx_quantile`.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.median('price')})
        >>> orders.test({'price': 9}, {'price': 0.1}, {'price': 2.2})[0]['result']
        2.2
    """
    return Median('median', field, where, optional)


def min(field: Field, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The smallest number or time; None without values. To compare other text, pass a function.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.min('price')})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        0.1
    """
    return Extreme('min', field, where, optional)


def max(field: Field, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The largest number or time; None without values. To compare other text, pass a function.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.max('price')})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        2.2
    """
    return Extreme('max', field, where, optional)


def distinct(field: Field, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The exact number of distinct values. The state holds all of them; see `approx_distinct`.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.distinct('price')})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        2
    """
    return Distinct('distinct', field, where, optional)


def approx_distinct(field: Field, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The number of distinct values, in at most 16 KiB: exact up to 1,024, then with a standard error of 0.8 %.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.approx_distinct('price')})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        2
    """
    return ApproxDistinct('approx_distinct', field, where, optional)


def approx_quantile(field: Field, fraction: float, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The value that `fraction` of all values do not exceed, within 1 % of its magnitude; None without values.

    The state has about 115 counters for each power of ten that the values span.

    Args:
        field: A field name, or a function of the record.
        fraction: From 0 to 1; 0.5 gives the median.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.approx_quantile('price', 0.99)})
        >>> round(orders.test({'price': 0.1}, {'price': 2.2})[0]['result'], 1)
        2.2
    """
    return Quantile(field, fraction, where, optional)


def first(field: Field | None = None, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The first value, or without `field` the first record. On a timed stream, that is the earliest.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.first('price')})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        0.1
    """
    return FirstOrLast('first', field, where, optional, False)


def last(field: Field | None = None, *, where: Where = None, optional: bool = False) -> Aggregation:
    """The last value, or without `field` the last record. On a timed stream, that is the latest.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.last()})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        {'price': 2.2}
    """
    return FirstOrLast('last', field, where, optional, False)


def collect(field: Field | None = None, *, where: Where = None, optional: bool = False) -> Aggregation:
    """A list of all values, or without `field` of all records.

    Args:
        field: A field name, or a function of the record.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.collect('price')})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        [0.1, 2.2]
    """
    return Collect('collect', field, where, optional, False)


def top(count: int, by: Field, *, ties: bool = False, where: Where = None, optional: bool = False) -> Aggregation:
    """A list of the `count` records with the largest `by`, largest first. The earlier of equal records wins.

    With `ties`, all records that equal the last one are kept.

    Args:
        count: How many records to keep.
        by: The field name or function to rank by.
        ties: True keeps records that tie for the last place.
        where: A function that chooses the records to include.
        optional: True if a record may lack the field.

    Returns:
        An aggregation for `Stream.aggregate`.

    Example:
        >>> from rainstorm import agg, jsonl
        >>> orders = jsonl().aggregate({'result': agg.top(1, by='price')})
        >>> orders.test({'price': 0.1}, {'price': 2.2})[0]['result']
        [{'price': 2.2}]
    """
    return Top(count, by, ties, where, optional)


# The names of other libraries, in lower case and without underscores.
_REMEDIES = {
    'avg average': 'write agg.mean(field)',
    'countdistinct nunique distinctcount': 'write agg.distinct(field)',
    'approxcountdistinct hll hyperloglog': 'write agg.approx_distinct(field)',
    'quantile percentile approxpercentile percentileapprox': 'write agg.approx_quantile(field, 0.95)',
    'earliest firstvalue': 'write agg.first(field)',
    'latest lastvalue': 'write agg.last(field)',
    'list collectlist arrayagg': 'write agg.collect(field)',
    'topk topn nlargest maxby argmax': 'write agg.top(3, by=field)',
}

if not TYPE_CHECKING:  # a type checker would otherwise accept every name

    def __getattr__(name: str) -> object:
        problem = f'module {__name__!r} has no attribute {name!r}'
        spelling = name.replace('_', '').lower()
        remedy = next((text for names, text in _REMEDIES.items() if spelling in names.split()), None) or (
            f'choose from {", ".join(__all__[1:])}. For another statistic, '
            "write a query, as in rainstorm.sql('SELECT stddev(price::DOUBLE) FROM t', t=stream)"
        )
        raise AttributeError(f'{problem}; {remedy}')
