"""The rules for DISTINCT, set operations, window functions and LIMIT."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import reduce

from ..duckdb.errors import UnreadablePlan
from ..duckdb.syntax import Tree, arguments, column, column_index, columns_in, comparisons, substituted
from ..duckdb.text import as_columns, commas, consolidated, union_all
from ..plan import LEVEL_COST
from .builder import Builder, Recomputation
from .cast_keys import keeps_distinct
from .event_time import Floor
from .frames import RANKS, direction_of
from .leaders import with_leaders, with_tied_leaders
from .relation import Relation, Step, smallest_keys
from .tags import tagged_keys
from .tiers import Ranking

# Each input of a UNION ALL has a statement of its own.
TERMS_MAX = 4096
_ORDERLESS = ('rank', 'dense_rank', 'rank_dense', 'min', 'max', 'sum', 'avg', 'count', 'count_star')


def distinct(builder: Builder, relation: Relation) -> Relation:
    """The general rule, with the whole row as the key. The store keeps a count for each row.

        new(out) = net(distinct(all(R)[new(R)]) - old(out)[new(R)])

    `SELECT DISTINCT k FROM t` generates:

        O += net(SELECT k, 1 AS w FROM net(all(T)[new(T)])
                 UNION ALL
                 SELECT k, -w FROM all(O)[new(T)])
    """
    if relation.keys:
        return relation
    output = builder.recompute(distinct_operator(builder, relation), relation)
    return replace(output, keys=(frozenset(range(relation.width)),), not_null=relation.not_null)


def distinct_operator(builder: Builder, relation: Relation) -> Recomputation:
    names, everything = relation.columns, range(relation.width)
    # Values that compare equal are counted apart, so that the result never shows one that was deleted.
    variants = [] if relation.append_only else builder.variants(relation)
    return Recomputation(
        'distinct',
        lambda rows: f'SELECT {"DISTINCT " * bool(variants)}{commas(names)} FROM ({rows})',
        relation.labels,
        everything,
        lambda rows: consolidated(rows, ['h', *names], variants),
        'keeps a count for each row',
        only_adds=relation.append_only,
        is_orderless=True,
        grows='',
    )


def with_common_types(builder: Builder, inputs: Sequence[Relation]) -> list[Relation]:
    names = inputs[0].columns
    common = builder.types_of(union_all(f'SELECT {commas(names, "w")} FROM ({one.terms[0].query})' for one in inputs))
    return [with_types(builder, one, common[:-1]) for one in inputs]


def with_types(builder: Builder, relation: Relation, types: Sequence[str]) -> Relation:
    """Casts the first columns to `types`."""
    expressions, sources = relation.columns, {n: n for n in range(relation.width)}
    for n, (found, wanted) in enumerate(zip(builder.expression_types(relation, expressions), types)):
        if found != wanted:
            expressions[n] += f'::{wanted}'
            if not keeps_distinct(found, wanted):
                del sources[n]
    return builder.with_cast_keys(relation, relation.then(Step(tuple(expressions)), relation.labels), sources)


def concatenate(inputs: Sequence[Relation]) -> Relation:
    """UNION ALL of relations with equal types. It is linear, so each input keeps its own statement.

        new(out) = new(A) + new(B)

    `SELECT k FROM t UNION ALL SELECT k FROM u` generates:

        result += SELECT k, w FROM batch(t)
        result += SELECT k, w FROM batch(u)
    """
    if sum(len(one.terms) for one in inputs) > TERMS_MAX:
        raise UnreadablePlan('a query of this size')
    timed = [n for n in inputs[0].floors if all(n in one.floors for one in inputs)]
    literal = [n for n in inputs[0].constants if all(n in one.constants for one in inputs)]
    return Relation(
        tuple(term for one in inputs for term in one.terms),
        inputs[0].labels,
        all(one.append_only for one in inputs),
        all(one.is_static for one in inputs),
        all(one.is_constant for one in inputs),
        not_null=frozenset.intersection(*(one.not_null for one in inputs)),
        floors={n: reduce(Floor.lowered_to, (one.floors[n] for one in inputs)) for n in timed},
        constants={n: tuple(value for one in inputs for value in one.constants[n]) for n in literal},
    )


def concatenate_in_order(builder: Builder, inputs: Sequence[Relation], width: int) -> Relation:
    """UNION ALL, with further columns to sort it by: the number of the input, and each input's columns after `width`.

    `(SELECT k FROM s ORDER BY v) UNION ALL SELECT k FROM z` generates:

        result += SELECT k, 0, v, w FROM batch(s)
        result += SELECT k, 1, NULL, w FROM batch(z)
    """
    hidden = [
        (owner, name, kind)
        for owner, one in enumerate(inputs)
        for name, kind in zip(one.columns[width:], builder.expression_types(one, one.columns[width:]))
    ]
    numbered = []
    for n, one in enumerate(inputs):
        sorting = (name if owner == n else f'NULL::{kind}' for owner, name, kind in hidden)
        numbered.append(one.then(Step((*one.columns[:width], f'{n}::INTEGER', *sorting))))
    return concatenate(with_common_types(builder, numbered))


def set_operation(builder: Builder, kind: str, keeps_duplicates: bool, inputs: Sequence[Relation]) -> Relation:
    """UNION is `distinct` of `concatenate`. EXCEPT and INTERSECT use the general rule, with the whole row as the key.

        changed  = new(A) + new(B)
        new(out) = net((all(A)[changed] except all(B)[changed]) - old(out)[changed])

    `SELECT k FROM t EXCEPT SELECT k FROM u` generates:

        O += net(SELECT k, 1 AS w FROM (SELECT k FROM all(T)[changed] EXCEPT SELECT k FROM all(U)[changed])
                 UNION ALL
                 SELECT k, -w FROM all(O)[changed])
    """
    inputs = with_common_types(builder, inputs)
    if kind == 'UNION':
        rows = concatenate(inputs)
        if not keeps_duplicates:
            return distinct(builder, rows)
        tagged = tagged_keys(builder, inputs) if builder.allows_optional_keys else ()
        builder.has_optional_keys |= bool(tagged)
        return replace(rows, keys=tagged)
    first, word = inputs[0], f' {kind}{" ALL" * keeps_duplicates} '
    builder.waits |= kind == 'EXCEPT' and any(one.is_static for one in inputs[1:])
    others_only_add = all(one.append_only if kind == 'INTERSECT' else one.is_static for one in inputs[1:])
    operator = Recomputation(
        kind.lower(),
        lambda *sides: word.join(f'SELECT {commas(first.columns)} FROM ({rows})' for rows in sides),
        first.labels,
        range(first.width),
        only_adds=first.append_only and others_only_add,
        is_orderless=True,
    )
    if builder.edition >= LEVEL_COST and not all(side.is_static for side in inputs):
        operator = _counting_copies(builder, operator, inputs, keeps_duplicates)
    keys = first.keys or (() if keeps_duplicates else (frozenset(range(first.width)),))
    return replace(builder.recompute(operator, *inputs), keys=keys, not_null=first.not_null)


def _counting_copies(
    builder: Builder, operator: Recomputation, inputs: Sequence[Relation], keeps_duplicates: bool
) -> Recomputation:
    """Without ALL, only the presence of a row matters, so each side keeps a count, as for DISTINCT."""
    if keeps_duplicates:
        return replace(operator, grows='' if all(side.keys for side in inputs) else 'the copies of its row')
    changing = next((side for side in inputs if not side.append_only), inputs[0])
    counting = distinct_operator(builder, changing)
    return replace(operator, merge=counting.merge, rule=counting.rule, grows='')


def window(builder: Builder, relation: Relation, calls: list[Tree], condition: Tree | None) -> Relation:
    """Appends a column for each call. Rows that fail `condition`, which may read these columns, are left out.

    This is the general rule. Its key is the PARTITION BY expressions that all calls share.

        new(out) = net(window(all(R)[new(R)]) - old(out)[new(R)])

    `SELECT k, v, sum(v) OVER (PARTITION BY k) FROM t` generates:

        O += net(SELECT k, v, sum(v) OVER (PARTITION BY k), 1 AS w FROM all(T)[new(T)]
                 UNION ALL
                 SELECT k, v, sum, -w FROM all(O)[new(T)])
    """
    text, width = builder.syntax.text, relation.width
    shared = [
        one for one in calls[0]['partitions'] if all(text(one) in map(text, call['partitions']) for call in calls)
    ]
    computed = [one for one in shared if column_index(one) is None]
    stored = builder.project(relation, [*map(column, range(width)), *computed])
    key = [width + computed.index(one) if (index := column_index(one)) is None else index for one in shared]
    # Filtering before the output is stored keeps a change of rank among the losers out of the changelog.
    qualify = condition and text(substituted(condition, lambda n: column(n) if n < width else calls[n - width]))
    winners, is_first = winning_rows(builder, calls, condition, width)

    def body(rows: str) -> str:
        selected = commas(as_columns([*stored.columns, *map(text, calls)]))
        return f'SELECT {selected} FROM ({rows}){f" QUALIFY {qualify}" if qualify else ""}'

    labels = [*stored.labels, *(builder.label(relation, one) for one in calls)]
    operator = Recomputation('window', body, labels, key, is_orderless=all(map(_treats_ties_alike, calls)))
    if winners and relation.append_only:
        operator = _top(operator, winners)
    elif winners:
        operator = _changing_top(builder, operator, stored, calls[0], _last_rank(builder, calls[0], condition, width))
    keys = list(stored.keys)
    for n, call in enumerate(calls):
        if call['function_name'] == 'row_number' and len(call['partitions']) == len(key):
            keys.append(frozenset(key if is_first else [*key, stored.width + n]))
    output = replace(builder.recompute(operator, stored), keys=smallest_keys(keys), not_null=stored.not_null)
    return output.pick([*range(width), *range(stored.width, output.width)])


def window_condition(
    builder: Builder, relation: Relation, wanted: Tree | None, outputs: list[Tree], calls: list[Tree]
) -> Tree | None:
    """`wanted`, a condition on `outputs`, in terms of the columns of `relation` and the calls that follow them."""

    def without_own_cast(output: Tree) -> Tree:
        """DuckDB's plan casts `min` and `max` to their own type."""
        index = column_index(output['child']) if output['class'] == 'CAST' else None
        if index is None or index < relation.width:
            return output
        call = calls[index - relation.width]
        if call['function_name'] not in ('min', 'max'):
            return output
        texts = [builder.syntax.text(call), builder.syntax.text({**output, 'child': call, 'alias': ''})]
        own_type, cast_type = builder.expression_types(relation, texts)
        return output['child'] if own_type == cast_type else output

    if wanted and builder.edition >= LEVEL_COST:
        outputs = [without_own_cast(output) for output in outputs]
    if any(column_index(output) is None for output in outputs):
        return None
    condition: Tree | None = substituted(wanted, lambda n: outputs[n])
    return condition


def _treats_ties_alike(call: Tree) -> bool:
    is_by_rows = any('ROWS' in call[edge] for edge in ('start', 'end')) or call['exclude_clause'] != 'NO_OTHER'
    return call['function_name'] in _ORDERLESS and not is_by_rows


def winning_rows(builder: Builder, calls: list[Tree], condition: Tree | None, width: int) -> tuple[str | None, bool]:
    """A condition that more rows can make false, but never true again, and whether only the first rank passes."""
    text, call = builder.syntax.text, calls[0]
    for left, operator, right in comparisons(condition) if len(calls) == 1 else ():
        if column_index(left) != width:
            continue
        if call['function_name'] in RANKS and operator in ('<', '<=', '=') and not columns_in(right):
            if not call.get('arg_orders'):
                is_first = builder.syntax.evaluate(f'{text(right)} <= {2 if operator == "<" else 1}') == 'true'
                return f'{text(call)} <= {text(right)}', is_first
        is_whole = (call['start'], call['end'], call['exclude_clause']) == _DEFAULT_FRAME and not call['orders']
        if call['function_name'] in ('min', 'max') and operator == '=' and is_whole and not call.get('filter_expr'):
            if [text(one) for one in arguments(call)] == [text(right)]:
                return f'{text(call)} = {text(right)}', False
    return None, False


_DEFAULT_FRAME = ('UNBOUNDED_PRECEDING', 'CURRENT_ROW_RANGE', 'NO_OTHER')


def _top(operator: Recomputation, winners: str) -> Recomputation:
    """Without deletes, a row that has lost its place can never regain it, so compaction drops the losers.

        top(old(R) + new(R)) = top(top(old(R)) + new(R))

    `SELECT k, v FROM t QUALIFY rank() OVER (PARTITION BY k ORDER BY v) <= 3` compacts T with:

        SELECT *
        FROM $rows
        QUALIFY rank() OVER (PARTITION BY k ORDER BY v) <= 3
    """
    return replace(
        operator,
        name='top-N',
        rule='keeps only the leading rows',
        merge=lambda rows: f'SELECT * FROM ({rows}) QUALIFY {winners}',
        is_small=True,
        grows='',
    )


def _changing_top(builder: Builder, operator: Recomputation, rows: Relation, call: Tree, count: int) -> Recomputation:
    """The window operator of a call whose winners have at most the rank `count`."""
    text, name = builder.syntax.text, call['function_name']
    orders = [(text(order['expression']), direction_of(order)) for order in call['orders']]
    if name in ('min', 'max'):
        name, orders = 'rank', [(text(arguments(call)[0]), f'{"ASC" if name == "min" else "DESC"} NULLS LAST')]
    if name == 'row_number':
        ranking = Ranking(operator.key, [' '.join(order) for order in orders], count)
        top = with_leaders(builder, operator, rows, ranking)
    else:
        top = with_tied_leaders(builder, operator, rows, orders, name, count) if orders else operator
    return replace(top, name='top-N') if top.read else operator


def _last_rank(builder: Builder, call: Tree, condition: Tree | None, width: int) -> int:
    """A rank beyond which no row meets a condition that has `winning_rows`. 0 if it names none."""
    if call['function_name'] not in RANKS:
        return 1
    bounds = []
    for left, operator, right in comparisons(condition):
        if column_index(left) == width and operator in ('<', '<=', '=') and not columns_in(right):
            bound = builder.syntax.evaluate(f'TRY_CAST({builder.syntax.text(right)} AS BIGINT)')  # it rounds
            bounds += [int(bound)] if bound else []
    return min(bounds, default=0)


def _total_order(relation: Relation, order: Sequence[str]) -> str:
    """Ties are broken by all columns, so that recomputing does not swap equal rows in and out of the result."""
    terms = commas(order, [] if relation.is_static else relation.columns)
    return f'ORDER BY {terms}' if terms else ''


def distinct_on(builder: Builder, relation: Relation, key: Sequence[int], order: Sequence[str]) -> Relation:
    """The first row of each key, by the general rule. Without deletes, the store keeps only that row; see `_top`.

        new(out) = net(first(all(R)[new(R)]) - old(out)[new(R)])

    `SELECT DISTINCT ON (k) k, v FROM t ORDER BY k, v` generates:

        O += net(SELECT k, v, 1 AS w FROM all(T)[new(T)] QUALIFY row_number() OVER (PARTITION BY k ORDER BY k, v) = 1
                 UNION ALL
                 SELECT k, v, -w FROM all(O)[new(T)])
    """
    names, by, ordering = commas(relation.columns), commas(f'c{n}' for n in key), _total_order(relation, order)
    first = f'row_number() OVER (PARTITION BY {by} {ordering}) = 1'
    operator = Recomputation(
        'distinct on', lambda rows: f'SELECT {names} FROM ({rows}) QUALIFY {first}', relation.labels, key
    )
    if relation.append_only:
        operator = _top(operator, first)
    operator = with_leaders(builder, operator, relation, Ranking(key, order, 1))
    if relation.is_static:
        # These rows have no tiebreakers. Unlike a window, DuckDB's own DISTINCT ON gives a tie to the earlier row.
        operator = replace(
            operator,
            body=lambda rows: f'SELECT {names} FROM ({rows})',
            merge=lambda rows: f'SELECT DISTINCT ON ({by}) * FROM ({rows}) {ordering}',
        )
    output = builder.recompute(operator, relation)
    return replace(output, keys=smallest_keys([frozenset(key), *relation.keys]), not_null=relation.not_null)


def limit_each_table(builder: Builder, relation: Relation, count: int, excepted: Collection[int | None]) -> Relation:
    """Keeps the first `count` rows of each part of a UNION ALL that reads batches, so that its table can be satisfied.

        limit(A + B) = limit(limit(A) + limit(B))

    `SELECT k FROM s UNION ALL SELECT k FROM z LIMIT 5` has one store for five rows of s, and one for five of z.
    The parts of the `excepted` tables are sorted, so they keep all rows.
    """
    parts = []
    for term in relation.terms:
        part = replace(relation, terms=(term,))
        parts.append(part if term.causes or term.table in excepted else limit(builder, part, (), count, 0))
    return concatenate(parts)


def limit(builder: Builder, relation: Relation, order: Sequence[str], count: int | None, offset: int) -> Relation:
    """The general rule without a key. Without deletes, the store keeps only the first `count + offset` rows.

        new(out) = net(limit(all(R)) - old(out))

    `SELECT v FROM t ORDER BY v LIMIT 3 OFFSET 1` generates:

        O += net(SELECT v, 1 AS w FROM (all(T) ORDER BY v LIMIT 4) ORDER BY v LIMIT 3 OFFSET 1
                 UNION ALL
                 SELECT v, -w FROM all(O))
    """
    # Without ORDER BY and deletes, the first rows to arrive are the result.
    takes_first = relation.append_only and not order
    ordering = '' if takes_first else _total_order(relation, order)
    tail = f'{ordering}{"" if count is None else f" LIMIT {count}"} OFFSET {offset}'
    names = commas(relation.columns)
    operator = Recomputation('limit', lambda rows: f'SELECT {names} FROM ({rows}) {tail}', relation.labels)
    if relation.append_only and count is not None:

        def leading(rows: str) -> str:
            return f'SELECT * FROM ({rows}) {ordering} LIMIT {count + offset}'

        operator = replace(operator, merge=leading, rule='keeps only the leading rows', is_small=True, grows='')
        if not relation.is_static:  # a join may give far more rows in one flush than can be stored
            terms = (replace(one, query=leading(one.query)) if one.is_costly else one for one in relation.terms)
            relation = replace(relation, terms=tuple(terms))
    if count is not None:
        operator = with_leaders(builder, operator, relation, Ranking((), order, count + offset))
    output = builder.recompute(replace(operator, only_adds=takes_first), relation)
    keys = (frozenset[int](),) if count == 1 else relation.keys
    return replace(output, keys=keys, not_null=relation.not_null)
