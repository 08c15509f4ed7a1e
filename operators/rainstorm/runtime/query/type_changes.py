"""Carries out a change of a running query's types, or tells the engine and the user what it would take.

If `price` was guessed to be an integer and a batch has 2.5, the state may be converted to a plan with a double.
Otherwise `NarrowTypesError` ends the task, and asks the engine to read all input again. Where that is impossible too,
the job fails with the error's advice.
"""

from __future__ import annotations

from ..._dataclass import replace
from ..._errors import NarrowTypesError, UnsupportedError
from ..._warnings import note
from ...graph.query import OPTIONS
from ...sql.api import (
    FILLED,
    FIRST_VALUE,
    LABELS_REQUEST,
    MISFIT,
    NESTED,
    REFUSED,
    REQUEST,
    Convert,
    Fail,
    Keep,
    RejectRows,
    TextOrderError,
    default_alias,
    is_last_resort,
    marked,
    sql_type,
    stored_types,
    transition,
)
from .planning import compile_final
from .state_conversions import StateConversions, is_exact_number

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from ...graph.query import Query
    from ...sql.api import Candidate, Choice, Plan, Profiles, RunningTable, SqlError
    from ..context import Context
    from .binding import Binding
    from .state import ViewState

    # Takes the wider binding, and what to raise if another task of the query finds that it cannot cast its values.
    Widen = Callable[[Binding, UnsupportedError], None]

_IF_LOSSY = 'a value in the state does not fit the wider type exactly, so start over with --restart'
_TO_REDO = 'if the input is still there, get every row as it was written with --restart'


class TypeChanges:
    def __init__(self, context: Context, node: Query, state: ViewState, has_upserts: bool, widen: Widen) -> None:
        self._widen = widen
        self._context = context
        self._node = node
        self._state = state
        self._conversions = StateConversions(context, node, state, has_upserts)

    def apply(self, side: int, table: RunningTable, choice: Choice) -> Profiles:
        """Lets a batch be tried again, and returns what to remember for that. Raises NarrowTypesError otherwise."""
        action = transition(table, choice, self._conversions)
        if isinstance(action, Keep):
            return marked(action.paths, FILLED)
        if isinstance(action, RejectRows):
            return marked(action.paths, REFUSED)
        if isinstance(action, Convert):
            self._convert(side, table, choice, action.changes)
            return {}
        if isinstance(action, Fail):
            if all(change.request or is_last_resort(change) for change in choice.changes):
                raise action.error  # no declaration would help
            raise self._failure(table, choice, self._advice_without_type(table, choice, action.error), [])
        request = stored_types.encode_request(table.types, choice.changes)
        raise self._failure(table, choice, self._advice(table, choice, action.advised), request)

    def _convert(self, side: int, table: RunningTable, choice: Choice, changes: Sequence[Candidate]) -> None:
        verdict = table.query.own_verdict(changes)
        binding = self._state.binding
        schemas = list(binding.schemas)
        schemas[side] = replace(schemas[side], types=verdict.types[side])
        wider = replace(binding, schemas=schemas).with_plan(verdict.accepted_plan())
        request = stored_types.encode_request(table.types, choice.changes)
        self._widen(wider, self._failure(table, choice, _IF_LOSSY, request))

    def apply_declared(self) -> None:
        """Call this if the job has been resumed with other declared types. The results that it has sent stay."""
        binding = self._state.binding
        assert binding.plan is not None
        wider = binding.with_plan(compile_final(self._node, binding.schemas, binding.plan))
        plan = wider.plan
        assert plan is not None
        if [table.columns for table in plan.inputs] == [table.columns for table in binding.plan.inputs]:
            return
        sent, redo = self._sent_results(plan)
        if not (self._conversions.can_cast(plan, only_numbers=False) and self._conversions.is_lossless(plan)):
            raise UnsupportedError(
                f'the state of the query cannot be converted to the types in {OPTIONS["types"]}; '
                'declare the types that it had, or start over with --restart'
            )
        self._widen(wider, UnsupportedError(_IF_LOSSY))
        if sent:
            message = f'the query continues with the new types and keeps {sent}{redo}'
            note(f'declared types {wider.generation}', message)

    def _sent_results(self, declared: Plan) -> tuple[str, str]:
        """Describes the results that other types would leave as they are, if there may be any, and how to redo them."""
        plan = self._state.binding.plan
        assert plan is not None
        changed: dict[str, tuple[str, str]] = {}
        for before, after in zip(plan.inputs, declared.inputs):
            for name, old_type in before.columns.items():
                new_type = after.columns.get(name, old_type)
                if new_type != old_type:
                    changed[name] = old_type, new_type
        if not changed or not self._state.has_sent:
            return '', ''
        becomes_text = any(new == 'string' for _, new in changed.values())
        example = ' (which may have lost the original spelling, such as a trailing zero)' if becomes_text else ''
        sent = f'the results that were already sent, with {", ".join(changed)} in the earlier type{example}'
        # Starting over gains nothing for exact numbers, and a lookup would join old rows with today's table.
        is_exact = all(is_exact_number(old) and is_exact_number(new) for old, new in changed.values())
        has_lookup = any(operator.name == 'lookup join' for operator in plan.operators)
        return sent, '' if is_exact or has_lookup else f'; {_TO_REDO}'

    def _advice(self, table: RunningTable, choice: Choice, changes: Sequence[Candidate]) -> str:
        first = changes[0]
        if first.order:
            return f'declare its type with {OPTIONS["types"]}'
        if first.request.startswith(LABELS_REQUEST):
            return 'start over with --restart'
        if first.request:
            cast = f'{first.column}::{sql_type(first.request.removeprefix(REQUEST))}'
            return f'cast the column in the query, as in {cast}, and start over with --restart'
        advice = self._advice_to_declare(table, changes, can_reject=table.rejects_unusable and choice.cause == MISFIT)
        if purpose := {FIRST_VALUE: 'keep its type', NESTED: 'read them as text'}.get(choice.cause):
            return f'{advice}; to {purpose} instead, resume with {self._declaration(table, _present(table, changes))}'
        return advice

    def _advice_to_declare(self, table: RunningTable, changes: Sequence[Candidate], can_reject: bool) -> str:
        """Recommends resuming only if `apply_declared` would accept these types."""
        plan = table.query.verdict(changes).accepted_plan()
        commas = {change.column: 'string' for change in changes if change.commas}
        if any(commas.keys() & spec.spelling.get('commas', ()) for spec in plan.inputs):
            return "read the file with csv(..., decimal := ',') or decimal := '.', and start over with --restart"
        declaration = self._declaration(table, _wanted(changes) | commas)
        if self._conversions.can_cast(plan, only_numbers=False) and self._state.view.can_become(plan):
            sent, redo = self._sent_results(plan)
            keeping = f' to keep {sent}' if sent else ''
            alternative = f'; otherwise {self._advice_to_reject(table, changes)}' if can_reject else ''
            return f'resume with {declaration}{keeping}{alternative}{redo}'
        rejecting = f'{self._advice_to_reject(table, changes)}, or ' if can_reject else ''
        return f'the state cannot be converted, so {rejecting}start over with {declaration} and --restart'

    def _advice_to_reject(self, table: RunningTable, changes: Sequence[Candidate]) -> str:
        declaration = self._declaration(table, _present(table, changes))
        return f'resume with {declaration} to send such rows to the dead-letter queue'

    def _advice_without_type(self, table: RunningTable, choice: Choice, error: SqlError) -> str:
        present = _present(table, choice.changes)
        wanted = self._declaration(table, _wanted(choice.changes))
        cause = str(error).partition('\n')[0].removeprefix('invalid query: ').rstrip('.')
        advice = f'the query does not accept {wanted} ({cause})'
        if not present:
            return advice
        rejecting = self._advice_to_reject(table, choice.changes)
        if isinstance(error, TextOrderError):
            advice = f'{cause}; to confirm that, start over with {wanted} and --restart'
            return f'{advice}; otherwise convert the column with try_cast(), or {rejecting}'
        return f'{advice}; convert the column with try_cast(), or {rejecting}'

    def _declaration(self, table: RunningTable, columns: Mapping[str, str]) -> str:
        """The option with which the user would declare these types, for the command line or for Python."""
        known = table.types.columns
        alias = default_alias(table.spec.name)
        is_sole = len(self._node.tables) == 1
        # It takes the place of the present declaration, so it repeats those types.
        types = {name: sql_type(kind) for name, kind in self._node.types.items()}
        for name, kind in columns.items():
            declared_name = name if is_sole and name in known else f'{alias}.{name}'
            types[declared_name] = sql_type(kind)
        if not OPTIONS['types'].startswith('--'):
            return f'{OPTIONS["types"]}{types!r}'
        from shlex import quote

        pairs = ','.join(f'{name}={kind}' for name, kind in types.items())
        return f'{OPTIONS["types"]} {quote(pairs)}'

    def _failure(
        self, table: RunningTable, choice: Choice, advice: str, columns: list[tuple[str, str]]
    ) -> NarrowTypesError:
        """Without `columns`, the engine attempts no rebuild."""
        name = table.spec.name
        origin = 'stdin' if name == '-' else name
        if any(declared.name == name and declared.has_separate_history for declared in self._node.tables):
            origin += ' or its history'  # a batch may have rows of both
        problem = f'{origin}: {choice.problem}'
        request = {'problem': problem, 'step': self._context.graph.names[self._node], 'table': name, 'columns': columns}
        return NarrowTypesError(f'{problem}; {advice}', request)


def _wanted(changes: Sequence[Candidate]) -> dict[str, str]:
    return {change.column: change.kind for change in changes if change.kind}


def _present(table: RunningTable, changes: Sequence[Candidate]) -> dict[str, str]:
    return {name: table.spec.columns[name] for name in _wanted(changes) if name in table.spec.columns}
