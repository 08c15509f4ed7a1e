"""Finds the followed views that make a query fail together, or that slow its other outputs down.

All views of a query are compiled into one plan. They share its limits, and if no rule covers one of them, all outputs
are recomputed after each change. The engine gives the views that are named here to the server.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from contextlib import contextmanager
from typing import cast

from ..sql.declaring import LibraryError, SqlError, outline_of
from ..sql.script.statements import statements_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..sql.api import Plan
    from .query import Query

    Attempt = Callable[[str], object]

_RECOMPUTED = 'it is computed whole after each change, and the other results of the job would be too'


def succeeds(attempt: Attempt, script: str) -> bool:
    try:
        attempt(script)
    except LibraryError:
        raise
    except SqlError:
        return False
    return True


def surplus(names: Sequence[str], fits: Callable[[Sequence[str]], bool]) -> list[str]:
    """The names to leave out so that the rest fit, given that all of them do not. Earlier ones are kept if possible.

    Returns none if leaving out all does not help.
    """
    if not fits([]):
        return []
    kept = list(names)
    left_out = []
    while kept:
        fitting, failing = 0, len(kept)  # lengths of prefixes
        while failing - fitting > 1:
            middle = (fitting + failing) // 2
            if fits(kept[:middle]):
                fitting = middle
            else:
                failing = middle
        left_out.append(kept.pop(fitting))
        if fits(kept):
            break
    return left_out


def blame(error: SqlError, names: Sequence[str]) -> None:
    """Marks the error as one that the job would not have without these views."""
    cause = error.problem.partition('\n')[0].partition('. ')[0]
    error.refused_views = dict.fromkeys(names, f'in this job, {cause}')


@contextmanager
def blaming_conflicts(node: Query, movable: Sequence[str]) -> Iterator[None]:
    """Finds out which of the `movable` views a refusal of the whole query is due to."""
    try:
        yield
    except SqlError as error:
        if node.expansion and error.attempt and movable and not error.place:
            blame(error, _conflicting(node, movable, error.attempt))
        raise


def _conflicting(node: Query, movable: Sequence[str], attempt: Attempt) -> list[str]:
    def fits(kept: Sequence[str]) -> bool:
        script = _without_outputs_of(node, set(movable) - set(kept))
        return script is None or succeeds(attempt, script)

    recomputed = _recomputed_alone(node, movable, attempt)
    others = [name for name in movable if name not in recomputed]
    if recomputed and fits(others):
        return recomputed
    return surplus([*others, *recomputed], fits)


def recomputed_views(node: Query, movable: Sequence[str], attempt: Attempt) -> dict[str, str]:
    """For a plan that recomputes everything, the views that cause this, unless no other output suffers. By path."""
    assert node.expansion is not None
    views = node.expansion.views
    recomputed = _recomputed_alone(node, movable, attempt)
    unaffected = {*recomputed, *(name for name, view in views.items() if 'server' in view)}
    if all(copied in unaffected for copied in outline_of(node.text).copied_views):
        return {}
    return {views[name]['path']: _RECOMPUTED for name in recomputed}


def _recomputed_alone(node: Query, names: Sequence[str], attempt: Attempt) -> list[str]:
    assert node.expansion is not None
    recomputed = []
    for name in names:
        try:
            plan = attempt(node.expansion.script_of(name))
        except LibraryError:
            raise
        except SqlError:
            continue  # it needs the stand-in types that the whole query has got
        if cast('Plan', plan).is_whole:
            recomputed.append(name)
    return recomputed


def _without_outputs_of(node: Query, views: Collection[str]) -> str | None:
    """The script without the outputs that copy these views. None if no output is left."""
    copied = outline_of(node.text).copied_views
    if all(name in views for name in copied):
        return None
    statements = statements_of(node.text)
    outputs = [statement for statement in statements if statement.take(r'COPY\b')[0]]
    if len(outputs) < len(copied):
        outputs.append(statements[-1])
    removed = {output.start for output, name in zip(outputs, copied) if name in views}
    return ';\n'.join(statement.text for statement in statements if statement.start not in removed)
