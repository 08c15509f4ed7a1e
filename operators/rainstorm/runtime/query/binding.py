"""What a job stores of a query: a schema for each table, the plan, and what remains of earlier revisions.

A `Binding` is stored as compressed JSON, with the number of its form. To change that form or the one of a plan, raise
`FORM` and `bindingForm` in `src/job/queries.ts`, and convert the earlier one in `upgrade/bindings.py`.
"""

from __future__ import annotations

import json
import zlib
from base64 import b64decode, b64encode

from ..._dataclass import dataclass, field, replace
from ...sql.api import Handover, Plan, stored_types
from .schema import Schema
from .table_urls import with_present_urls

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ...graph.query import Query


FORM = 2
# `--drop-state old:OUTPUT` gives up the windows that the earlier versions of an output have yet to finish.
OLD_WINDOWS = 'old:'


@dataclass(frozen=True)
class Origin:
    """What a job keeps of the earlier revisions of a query (`edits.py`).

    Attributes:
        binding: The encoded binding with which the log began.
        signature: The signature of all entries in that log.
        dropped: By the name of a view or an output, the last revision that has dropped its state.
        columns: By table, the columns that any of them has read, with their types.
    """

    binding: str
    signature: str
    dropped: dict[str, int]
    columns: dict[str, dict[str, str]]


@dataclass(frozen=True)
class Lineage:
    """Identifies the outputs and tables of a query across edits that add, remove or reorder them.

    Attributes:
        outputs: An id for each output. Without them, an output's id is its number.
        tables: Once they have changed, all that it has had in the order of their first use, each with the revision
            that has last added it.
        clocks: By table, the name under which its clock stores its state.
        removed_clocks: Those names for the tables that have been removed.
    """

    outputs: list[str] = field(default_factory=list)
    tables: dict[str, int] = field(default_factory=dict)
    clocks: dict[str, str] = field(default_factory=dict)
    removed_clocks: list[str] = field(default_factory=list)

    def output_id(self, number: int) -> str:
        return self.outputs[number] if self.outputs else str(number)


@dataclass
class Binding:
    """A schema for each table, and the plan once all are known.

    Attributes:
        untyped: A digest of the query without its declared types.
        unaddressed: Without a plan, a digest of the query without the addresses in its URLs.
        generation: How often its state has been converted to wider types or another plan.
        sinks: What the engine has said about the sinks, for a plan that is compiled later (`result_form.py`).
        revision: How often the query has been edited while it ran. The job's binding then has an `origin`.
        handover: Set while earlier revisions finish their windows. `plan` then combines all running revisions.
        lateness: In microseconds, for the tables with a clock of their own. It only serves to describe an edit.
        repair: What --keep-state has declared about this revision (`sql/edit/repair.py`).
        correctable: How many of the revisions just before this one can take its plan at any time (`corrections.py`).
        corrected_by: The later revision whose plan this one has taken in that way, or 0.
        converted: The encoded binding for the last schema file, if the task converts its state to that.
        text: The query. It distinguishes an edit from a change in DuckDB (`library_edits.py`).
        earlier_form: Set if it was read in another form than `FORM`, in which it is then written too.
    """

    schemas: list[Schema]
    plan: Plan | None = None
    untyped: str = ''
    generation: int = 0
    sinks: Mapping[str, Any] | None = None
    revision: int = 0
    origin: Origin | None = None
    handover: Handover | None = None
    lateness: Mapping[str, int] = field(default_factory=dict)
    repair: str = ''
    correctable: int = 0
    corrected_by: int = 0
    converted: str = ''
    lineage: Lineage = field(default_factory=Lineage)
    unaddressed: str = ''
    text: str = ''
    earlier_form: Mapping[str, int] | None = None

    @property
    def own_plan(self) -> Plan | None:
        """`plan` without the earlier revisions that are finishing their windows."""
        return self.handover.plan if self.handover else self.plan

    @property
    def table_names(self) -> list[str]:
        """The name of the table that each schema describes. Empty without a plan."""
        return [spec.name for spec in self.plan.inputs if not spec.late_of] if self.plan else []

    @property
    def untimed_tables(self) -> list[str]:
        return [spec.name for spec in self.plan.inputs if not spec.is_timed] if self.plan else []

    def check_resumable(self, node: Query) -> None:
        """Raises SqlError if a stored plan would give wrong results."""
        if self.earlier_form:
            from ...upgrade.unsorted_maps import refuse_unsorted_maps

            refuse_unsorted_maps(node, self)

    def is_of_moved(self, node: Query, clocks: Mapping[int, bool]) -> bool:
        """For a binding without a plan to compare: whether the query differs from its own at most in addresses."""
        return self.plan is None and self.unaddressed != '' and self.unaddressed == node.unaddressed_digest(clocks)

    def with_removed_tables(self, names: Sequence[str]) -> list[str]:
        """`names` and the tables that edits have removed, so that no such table is taken for one that has moved."""
        return [*names, *(name for name in self.lineage.tables if name not in names)]

    def signature(self, digest: str) -> str:
        """The text that identifies this query's state in the log. Without a plan, the query's `digest` stands in."""
        if self.origin is not None:
            return self.origin.signature
        return f'the query {self.plan.fingerprint if self.plan else digest}'

    def follows(self, other: Binding) -> bool:
        """Whether a task runs this binding later than the other."""
        return (self.generation, self.corrected_by) > (other.generation, other.corrected_by)

    def has_plan_of(self, other: Binding) -> bool:
        """Earlier versions that are finishing their windows do not count."""
        ours, theirs = self.own_plan, other.own_plan
        return ours is not None and theirs is not None and ours.fingerprint == theirs.fingerprint

    def corrects(self, running: Binding) -> bool:
        """Whether the job's binding has a correction that the running one lacks."""
        if not 0 < self.revision - running.revision <= self.correctable:
            return False
        if running.plan and running.plan.exchanges and self._has_other_types(running):  # those have widened
            return False
        return not self.has_plan_of(running) or self.gives_up_windows_of(running)

    def _has_other_types(self, other: Binding) -> bool:
        for ours, theirs in zip(self.schemas, other.schemas):
            if any((theirs.columns or {}).get(name, kind) != kind for name, kind in (ours.columns or {}).items()):
                return True
        return False

    def dropped_since(self, running: Binding) -> list[str]:
        """The names after --drop-state, in all edits that the running binding lacks."""
        assert self.origin is not None
        return [name for name, revision in self.origin.dropped.items() if revision > running.revision]

    def gives_up_windows_of(self, running: Binding) -> bool:
        """For a partitioned query, which has a single output."""
        handover = running.handover
        if handover is None or all(map(handover.has_given_up, handover.versions)):
            return False
        return any(name.startswith(OLD_WINDOWS) for name in self.dropped_since(running))

    def latest(self) -> Binding:
        """This binding with the schemas and the plan for the last schema file."""
        if not self.converted:
            return self
        converted = Binding.decode(self.converted, self.table_names)
        return replace(self, schemas=converted.schemas, plan=converted.plan, earlier_form=converted.earlier_form)

    def with_handover(self, handover: Handover) -> Binding:
        return replace(self, plan=handover.combined(), handover=None if handover.is_over else handover)

    def with_plan(self, plan: Plan) -> Binding:
        """The next generation, in which the query itself has this plan. Raises SqlError."""
        handover = replace(self.handover, plan=plan) if self.handover else Handover(plan)
        return replace(self, generation=self.generation + 1).with_handover(handover)

    def has_schemas(self, schemas: Sequence[Schema]) -> bool:
        """The order of the columns counts, because it is that of `SELECT *`."""
        return json.dumps([*map(_fields_of, self.schemas)]) == json.dumps([*map(_fields_of, schemas)])

    def encode(self) -> str:
        """As text, because JavaScript would reorder the names of columns that look like numbers."""
        data = {**vars(self), 'form': FORM, 'schemas': list(map(_fields_of, self.schemas))}
        data.update(plan=self.plan and self.plan.to_json(), handover=self.handover and self.handover.to_json())
        data.update(origin=self.origin and vars(self.origin), lineage=vars(self.lineage))
        if earlier_form := data.pop('earlier_form'):
            from ...upgrade.bindings import to_form_1

            data = to_form_1(data, **earlier_form)
        return b64encode(zlib.compress(json.dumps(data).encode())).decode()

    @staticmethod
    def decode(text: str, tables: Sequence[str] = ()) -> Binding:
        """`tables` are the names that the query's tables have now."""
        data = json.loads(zlib.decompress(b64decode(text)))
        if data.pop('form', None) != FORM:
            from ...upgrade.bindings import from_form_1

            data = from_form_1(data)
        if data['plan']:
            data = with_present_urls(data, [spec['name'] for spec in data['plan']['inputs']], tables)
        parts = {
            'schemas': list(map(_schema_of, data['schemas'])),
            'plan': data['plan'] and Plan.from_json(data['plan']),
            'handover': data['handover'] and Handover.from_json(data['handover']),
            'origin': data['origin'] and Origin(**data['origin']),
            'lineage': Lineage(**data['lineage']),
        }
        return Binding(**{**data, **parts})


def _fields_of(schema: Schema) -> dict[str, Any]:
    return {**vars(schema), 'types': stored_types.encode_types(schema.types)}


def _schema_of(fields: Mapping[str, Any]) -> Schema:
    return Schema(**{**fields, 'types': stored_types.decode_types(fields['types'])})
