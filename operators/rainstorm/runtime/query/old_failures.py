"""Gives its own remedy to a failure in an earlier version of an edited query, which no edit of the text can reach."""

from __future__ import annotations

from contextlib import contextmanager

from ...sql.api import DataError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from .state import ViewState

_FOR_FUNCTION = 'If a Python function has failed, correct it and run `rainstorm update JOB --from-now --keep-state`.'
_IN_ONE_TASK = (
    'Otherwise edit the expression, and give up the open windows with '
    '`rainstorm update JOB --from-now --drop-state OUTPUT`.'
)
_IN_SEVERAL_TASKS = 'Otherwise correct the expression, and start over with `rainstorm run --restart`.'


@contextmanager
def blaming_old_versions(state: ViewState) -> Iterator[None]:
    try:
        yield
    except DataError as error:
        if error.statement is None or not _is_old(state, error.statement):
            raise
        problem = f'the query from before an edit failed in its last windows: {error.cause.rstrip(".")}.'
        remedy = _IN_ONE_TASK if state.role is None else _IN_SEVERAL_TASKS
        raise DataError(f'{problem} {_FOR_FUNCTION} {remedy}', error.cause, error.statement) from error


def _is_old(state: ViewState, statement: int) -> bool:
    """The statements of earlier versions come last (`Handover.combined`). The merging part runs none of them."""
    binding = state.binding
    positions = state.view.statement_positions
    if binding.handover is None or binding.plan is None or not positions:
        return False
    old = sum(writer.table is None for writer in binding.handover.writers)
    return positions[statement] >= len(binding.plan.statements) - old
