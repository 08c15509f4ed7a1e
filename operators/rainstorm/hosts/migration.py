"""Fits stored state to the present code: renamed steps, dropped state and `upgrade=`.

The log is never rewritten. Each entry carries the signature of its step, which ends in the step's version, the
revision of the job's latest `--drop-state`, and the number of stateful steps with its label. Every restore therefore
makes the same decisions, and old entries disappear with the next snapshot.
"""

from __future__ import annotations

from .._unfinished import finished
from ..runtime.operator import StatefulOperator
from ..runtime.pending import PENDING
from ..state.store import IncompatibleJobError, IncompatibleStateError
from ..state.table import MISSING, TASK, Operation

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..runtime.runner import Runner
    from ..state.store import Changes, TableChanges

# An aggregate with `time=` keeps its watermark under this prefix and its own name.
OWN_CLOCK = 'the time of '
INPUTS = ' inputs'


class Migration:
    def __init__(self, runner: Runner) -> None:
        self._runner, self._store, self._dropped = runner, runner.context.store, runner.context.dropped
        self._oldest = revision = max(self._dropped.values(), default=0)  # of the entries applied
        self._operators = {one.state.name: one for one in runner.built.operators if isinstance(one, StatefulOperator)}
        self._renamed: dict[str, str] = {}
        self._restored: set[str] = set()
        self._outdated: dict[tuple[str, Any], dict[Any, int]] = {}  # by step and table: the version of each key
        self._outdated_blocks: dict[tuple[str, Any], dict[int, int]] = {}  # likewise, of each spilled block
        self._splits: dict[Any, Any] = {}  # that any clock follows, including a removed one
        self._started: set[int] = set()  # likewise, the inputs
        self._ended: set[int] = set()
        edits = [query.edits for query in runner.built.queries if query.edits]
        self._removed_clocks = {name for edit in edits for name in edit.removed_clocks}
        pinned = runner.context.graph.pinned_names
        labels = [node.label for node in runner.context.graph.state_names if node not in pinned]
        for name, operator in self._operators.items():
            node = operator.node
            is_own = name == runner.context.graph.state_names.get(node)  # otherwise it buffers the node's output
            if is_own and node.was and node.was != node.label:
                self._renamed[name.replace(node.label, node.was, 1)] = name
            version, namesakes = (node.version, labels.count(node.label)) if is_own and node not in pinned else (1, 1)
            if version != 1 or revision or namesakes != 1:
                operator.state.signature += f'\n{version} {revision} {namesakes}'

    def can_skip(self, stored: str, signature: str) -> bool:
        """Dropped state need not be loadable. That of a clock is still read for its splits."""
        grouping, _, revision, _ = _parsed(signature)
        return grouping != 'timed' and self._is_dropped(stored, revision)

    def _is_dropped(self, stored: str, revision: int) -> bool:
        return any(revision < self._dropped.get(name, 0) for name in (stored, self._renamed.get(stored, stored)))

    def apply(self, changes: Changes) -> None:
        """Raises IncompatibleStateError if a step is gone or groups its records differently."""
        fitted: Changes = {}
        for stored, (signature, tables) in changes.items():
            grouping, version, revision, namesakes = _parsed(signature)
            name = self._renamed.get(stored, stored)
            step = self._store.steps.get(name)
            if grouping == 'timed':
                self._note_clock(tables)
            if self._is_dropped(stored, revision):
                continue
            owner = stored.removeprefix(OWN_CLOCK)
            is_optional = stored in (INPUTS, PENDING) or stored in self._removed_clocks
            if step is None and (is_optional or revision < self._dropped.get(owner, 0)):
                continue
            if step is None:
                raise IncompatibleStateError(owner, self._why_missing(stored, owner))
            if name != stored and stored in self._operators:
                reason = f'was={owner!r} names a step that still exists; give that step another name'
                raise IncompatibleStateError(owner, reason)
            present, wanted, _, namesakes_now = _parsed(step.signature)
            if name == stored and namesakes_now > namesakes:  # they are numbered in the order of the file
                reason = 'another step of this name has been added, and could get its state; give the new step name='
                raise IncompatibleStateError(owner, reason)
            if grouping != present:
                reason = f'it was stored with {grouping}, and now has {present}'
                if grouping.startswith('the query ') and present.startswith('the query '):
                    reason = 'the query has changed, and only the query that stored a state can restore it'
                elif grouping == 'an inner join of ' + present.partition(' join of ')[2]:
                    reason = 'it was stored with an inner join, and a default of its function now makes it an outer one'
                raise IncompatibleStateError(name, reason)
            if version != wanted or self._outdated:
                self._note_versions(name, tables, version, wanted)
            self._restored.add(name)
            self._oldest = min(self._oldest, revision)
            fitted[name] = step.signature, tables
        self._store.apply(fitted)

    def finish(self) -> None:
        """Call this after each series of `apply`, before the state is used."""
        outdated, self._outdated = self._outdated, {}
        for (name, table), versions in outdated.items():
            for key, version in versions.items():
                self._upgrade(self._operators[name], table, [key], version)
        outdated, self._outdated_blocks = self._outdated_blocks, {}
        for (name, table), versions in outdated.items():
            for serial, version in versions.items():
                found = self._operators[name].state.tables.get(table)
                if found and (cold := found.cold) and serial in cold.blocks:
                    self._upgrade(self._operators[name], table, cold.load_block(cold.blocks[serial]), version)
        self._store.may_compact = True
        for inlet in self._runner.built.inlets.values():
            if self._oldest < inlet.dropped_in:
                inlet.discard_waiting()
                if relayed := self._runner.built.relayed_clock:
                    relayed.discard_waiting()
        for clock in self._runner.built.clocks if self._started or self._ended else ():
            if clock.state.name not in self._restored:
                self._restored.add(clock.state.name)
                clock.follow(self._splits, self._started, self._ended)
        self._forget_removed_inputs()

    def _forget_removed_inputs(self) -> None:
        """The splits of a source that an edit has removed must not hold back a watermark."""
        inputs = enumerate(self._runner.context.inputs)
        unread = {index for index, origin in inputs if origin.source is None and origin.part is None}
        for clock in self._runner.built.clocks if unread else ():
            for split in [split for split in clock.splits.data if clock.tracked and split[0] in unread]:
                clock.splits.delete(split)

    def check_inputs(self) -> None:
        """Raises IncompatibleJobError if a step that starts empty would wait for an input that has ended."""
        runner = self._runner
        runner.refresh()
        for name, operator in self._operators.items():
            sides = () if name in self._restored else (one.all_inputs() for one in operator.upstream.values())
            if any(inputs and inputs <= runner.ended for inputs in sides):
                reason = 'it would start empty, and one of its inputs has already been read to its end'
                raise IncompatibleJobError(name.removeprefix(OWN_CLOCK), reason)

    def _why_missing(self, stored: str, owner: str) -> str:
        names = self._runner.context.graph.state_names.values()
        if stored in names:
            return 'the step now runs in another stage'
        if owner in names:
            return 'the step no longer has time='
        return f'the step has been removed (if it was renamed, add was={owner!r} to it)'

    def _note_clock(self, tables: dict[Any, TableChanges]) -> None:
        task, operations = tables.get(TASK, ({}, []))
        if operations and isinstance(operations[0], Operation):  # the manifest of a snapshot replaces earlier entries
            self._splits.clear()
        self._started.update(task.get('started', ()))
        self._ended.update(task.get('ended', ()))
        values, gone = tables.get('splits', ({}, []))
        for split in gone:
            self._splits.pop(split, None)
        self._splits.update(values)

    def _note_versions(self, name: str, tables: dict[Any, TableChanges], version: int, wanted: int) -> None:
        if version > wanted:
            raise IncompatibleStateError(name, f'it was stored with version={version}, and now has version={wanted}')
        for table, (values, gone) in tables.items():
            versions = self._outdated.setdefault((name, table), {})
            for key in (*gone, *values) if versions else ():
                versions.pop(key, None)
            if version < wanted and self._operators[name].holds_states(table):
                versions.update(dict.fromkeys(values, version))
                if gone and isinstance(gone[0], Operation) and (serials := gone[0].serials()):
                    self._outdated_blocks.setdefault((name, table), {}).update(dict.fromkeys(serials, version))
                    self._store.may_compact = False

    def _upgrade(self, operator: StatefulOperator, table: Any, keys: list[Any], version: int) -> None:
        node, name = operator.node, operator.state.name

        def convert(state: Any) -> Any:
            if node.upgrade is None:
                reason = f'it was stored with version={version}, and version={node.version} has no upgrade= function'
                raise IncompatibleStateError(name, reason)
            try:
                converted = finished(node.upgrade(state, version), node.upgrade)
            except Exception as error:
                reason = f'upgrade= raised {type(error).__name__}: {error} for the key {key!r}'
                raise IncompatibleStateError(name, reason) from error
            if converted is None and state is not None:
                raise IncompatibleStateError(name, f'upgrade= returned no state for the key {key!r}')
            return converted

        values = operator.state.tables.get(table)
        for key in keys:
            if values is not None and (value := values.get(key, MISSING)) is not MISSING:
                values.data[key] = operator.converted(value, convert)
        self._store.beats += 1
        if len(keys) > 1 or not self._store.beats % 100:
            self._store.relieve()


def _parsed(signature: str) -> tuple[str, int, int, int]:
    """How the state is grouped, its version, its revision, and how many steps have its label."""
    grouping, _, numbers = signature.rpartition('\n')
    if not (grouping and numbers.count(' ') == 2 and numbers.replace(' ', '').isdecimal()):
        return signature, 1, 0, 1
    version, revision, namesakes = map(int, numbers.split())
    return grouping, version, revision, namesakes
