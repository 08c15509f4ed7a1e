"""Gives its own remedy to a failure in an earlier version of an edited query."""

from __future__ import annotations

from contextlib import contextmanager

from ...sql.api import DataError
from .binding import OLD_WINDOWS
from .consumers import output_names

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from .state import ViewState
    from .step import QueryOperator


@contextmanager
def blaming_old_versions(query: QueryOperator) -> Iterator[None]:
    try:
        yield
    except DataError as error:
        if error.statement is None or not (outputs := _old_outputs(query.state, error.statement)):
            raise
        from shlex import quote

        names = [name for number, name in enumerate(output_names(query)) if _running_number(query, number) in outputs]
        if not names:  # a pending edit removes those outputs
            raise
        options = ' '.join(f'--drop-state {quote(OLD_WINDOWS + name)}' for name in names)
        message = (
            f'the query from before an edit failed in its last windows: {error.cause.rstrip(".")}. '
            'Correct the expression or function in the present query, and run '
            '`rainstorm update JOB --from-now --keep-state`. If it is no longer there, or the failure remains, '
            f'give up only those windows with `rainstorm update JOB --from-now {options}`.'
        )
        raise DataError(message, error.cause, error.statement) from error


def _running_number(query: QueryOperator, output: int) -> int | None:
    return query.edits.running_number(output) if query.edits else output


def _old_outputs(state: ViewState, statement: int) -> set[int]:
    """The outputs whose earlier versions have a statement. Those come last (`Handover.combined`)."""
    plan = state.binding.plan
    handover = state.binding.handover
    positions = state.view.statement_positions
    if handover is None or plan is None or not positions:  # the merging part runs none of them
        return set()
    old_stores = [writer.store for writer in handover.writers if writer.table is None]
    old_index = positions[statement] - (len(plan.statements) - len(old_stores))
    if old_index < 0:
        return set()
    store = old_stores[old_index]
    graph = handover.graph()
    versions = [version for version in handover.versions if not handover.has_given_up(version)]
    return {version.output for version in versions if store in (version.store, *graph.upstream(version.store))}
