"""Takes the results of a flush from a running query, checks their keys, and passes them to a writer for each output.

A *flush* is one round of updating the results in the *view*, the query's plan in DuckDB. A script has one *output* for
each COPY statement. The results of a large flush come in *parts*, one for each call of `Results.drain`.

A sink with a key would silently lose one of two rows that share it, so two checks fail the job first: one for keys that
only the sink takes for equal (`merged_keys.py`), and one for the null keys that a full join can repeat.
"""

from __future__ import annotations

from collections import Counter

from ...sql.api import ResultForm
from ..context import UnsupportedError
from ..operator import Operator
from ..sinks import LineSink
from .consumers import output_operators
from .merged_keys import MergedKeys
from .open_types import open_paths
from .output_writer import OutputWriter
from .sink_keys import is_proven

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from ...sql.api import Plan, View
    from .step import QueryOperator


class Results:
    def __init__(self, query: QueryOperator, plan: Plan, is_followed: bool) -> None:
        self._task = query.state.task
        plans = plan.each_output()
        # Until an edited query has switched, its plan may lack outputs of the graph, or have others.
        operators = {}
        for output, operator in output_operators(query).items():
            if (number := query.running_number(output)) is not None:
                operators[number] = operator
        self._outputs: list[OutputWriter] = []
        for number, output_plan in enumerate(plans):
            operator = operators.get(number) or Operator(query.context, query.node)
            self._outputs.append(OutputWriter(operator, output_plan, is_followed, query.state))

        if any(output.waits_for_types for output in self._outputs):
            with query.context.unhurried:
                for writer, paths in zip(self._outputs, open_paths(query.context, query.node, query.state.binding)):
                    writer.leave_open(paths)
        self._knows_nulls = False  # whether it has looked at the values of the present flush

        # The sinks that might take two keys of the results for one, each with the number of its output.
        checked_sinks: list[tuple[int, LineSink]] = []
        for number, operator in operators.items():
            for consumer, _ in operator.outputs:
                if isinstance(consumer, LineSink) and not consumer.is_bag:
                    checked_sinks.append((number, consumer))
        for applied in query.applied:
            if (number := query.running_number(applied.output)) is None:
                continue
            self._outputs[number].add_applied(applied)
            if is_proven(applied.sink.key, plans[number]):
                checked_sinks.append((number, applied.sink))

        self._merged_keys: list[MergedKeys] = []
        for number, sink in checked_sinks:
            for connector in sink.connectors:
                keys = MergedKeys(query.state, plans[number], number, sink, connector)
                if keys.is_needed:
                    self._merged_keys.append(keys)

    @property
    def forms(self) -> list[ResultForm]:
        return [ResultForm(output.form, output.times, output.encoding, output.partition_by) for output in self._outputs]

    def drain(self, view: View, is_first: bool) -> int:
        """Writes the next results, and returns their number. All parts of a flush form one transaction in each sink."""
        total = 0
        forms = self.forms
        for number, output in enumerate(self._outputs):
            if output.needs_unique_nulls and not view.has_begun_results:
                self._count_null_keys(number, view.null_keys(number))
        if not (self._knows_nulls and view.has_begun_results):
            self._close_types(view)
        for output in self._outputs:
            output.begin(view, is_first)
        # Each check runs at most once per flush. It can wait for suspicious lines, unless they may be in a later part.
        unchecked = [] if view.has_begun_results else list(self._merged_keys)
        while unchecked and view.has_parts:
            unchecked.pop().check()
        needs_previews = any(output.rekeyed for output in self._outputs)
        for lines in view.results_in(forms, previews=needs_previews):
            suspects = [keys for keys in unchecked if keys.output == lines.output and keys.may_be_in(lines.data)]
            for keys in suspects:
                unchecked.remove(keys)
                keys.check()
            self._outputs[lines.output].take(lines)
            if lines.kind != 'preview':
                total += lines.count
        for output in self._outputs:
            output.end(view)
        return total

    def _close_types(self, view: View) -> None:
        """A result whose type was open gets that of the plan with its first value."""
        self._knows_nulls = True
        for number, output in enumerate(self._outputs):
            if output.null_paths:
                output.leave_open(view.null_paths(number, sorted(output.null_paths)))

    def _count_null_keys(self, output: int, added: Mapping[str, int]) -> None:
        """Fails before a row replaces another that is still part of the result."""
        counts = Counter(self._task.data.get('null keys', {}))
        for key, count in added.items():
            counts[output, key] += count
            if counts[output, key] > 1:
                raise UnsupportedError(
                    f'two results have the key {key}, because nulls do not match in a full join; '
                    'join with IS NOT DISTINCT FROM, or leave out the rows whose key is null'
                )
        if added:
            self._task.put('null keys', dict(+counts))  # the plus drops the keys that have no rows left


