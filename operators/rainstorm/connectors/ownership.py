"""Decides whether a job may write a table, by the text that the table stores for `Batch.claim`.

The rules are those of `src/connectors/sql/table-owner.ts`:

1. A job that holds all rows of a table becomes its *owner* with its first batch, and fails once another job has.
2. A rebuild, a new version or a job from a savepoint takes a table only from the jobs that it continues.
3. The first batch of a new version also stops the writers that it replaces, even if they only add rows.
4. A scheduled load leaves a *mark*: its run, that run's first writer, and whether the table is known to have rows.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .errors import ConnectorError


class Claim(NamedTuple):
    """What a sink's job may do with its table (`src/connectors/python/plugin-claim.ts`).

    Attributes:
        writer: The sink's `Context.id`.
        owner: The job as an owner, with `id`, `name` and perhaps `restoredAs`. None if it shares the table.
        predecessors: The ids of the owners from which it may take the table. None for any.
        replaces: The writers that it stops.
        remedy: The options with which the user can take the table back.
        load: For a scheduled load, its `id` and the number of this `run`.
    """

    writer: str
    owner: Mapping[str, str] | None
    predecessors: Sequence[str] | None
    replaces: Sequence[str]
    remedy: str
    load: Mapping[str, Any] | None = None

    def next_text(self, stored: str | None, is_first_batch: bool, has_rows: bool = False) -> str | None:
        """The text to store, or None if it stays. Raises ConnectorError if another job has taken over."""
        before = _parsed(stored)
        if self.writer in before['replaced']:
            raise ConnectorError(f'a new version of the job has taken over this table; take it back with {self.remedy}')
        after = dict(before)
        if self.owner is not None:
            self._check_owner(before['owner'], is_first_batch)
            after['owner'] = self.owner
        if self.replaces and is_first_batch:
            after['replaced'] = list(self.replaces)
        if self.load is not None:
            after['marks'] = self._with_mark(marks_in(stored), self.load, has_rows)
        return None if after == before else json.dumps(after)

    def _with_mark(self, marks: Mapping[str, Any], load: Mapping[str, Any], has_rows: bool) -> Mapping[str, Any]:
        earlier = marks.get(load['id'], {})
        writer = earlier.get('writer', self.writer) if earlier.get('run') == load['run'] else self.writer
        return {**marks, load['id']: {'run': load['run'], 'writer': writer, 'hasRows': has_rows}}

    def _check_owner(self, found: Mapping[str, str] | None, is_first_batch: bool) -> None:
        assert self.owner is not None
        if found is None or _job_of(found) == _job_of(self.owner):
            return
        if is_first_batch and (self.predecessors is None or found['id'] in self.predecessors):
            return
        problem = f'the job {found["name"]} ({_job_of(found)[:8]}) has taken over this table'
        raise ConnectorError(f'{problem}; write to another table, or take it back with {self.remedy}')


def owner_in(stored: str | None) -> Mapping[str, str] | None:
    owner: Mapping[str, str] | None = _parsed(stored)['owner']
    return owner


def marks_in(stored: str | None) -> Mapping[str, Any]:
    """By the id of each load (4)."""
    marks: Mapping[str, Any] = _parsed(stored).get('marks', {})
    return marks


def _job_of(owner: Mapping[str, str]) -> str:
    """A job from a savepoint owns its tables under the id of the saved job."""
    return owner.get('restoredAs', owner['id'])


def _parsed(stored: str | None) -> dict[str, Any]:
    try:
        return {'owner': None, 'replaced': [], **json.loads(stored or '{}')}
    except (TypeError, ValueError):
        raise ConnectorError(f'the owner of the table is {stored!r}, which no job has stored; remove it') from None
