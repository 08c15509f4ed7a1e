"""What a job stores of a query: a schema for each table, the plan, and what remains of earlier revisions."""

from __future__ import annotations

import json
import zlib
from base64 import b64decode, b64encode
from dataclasses import dataclass, field, replace

from ...graph.query import ROWS
from ...sql.api import FIRST_EDITION, LATEST_EDITION, Handover, Narrowing, Plan
from .result_form import has_final_rows
from .schema import NUMBER_TYPES, Choice, Schema

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any


_LATER_MEMBERS = (
    'guessed',
    'wider',
    'tried',
    'empty',
    'schema_id',
    'filename',
    'has_values',
    'has_old_rows',
    'commas',
    'named',
    'meanings',
)
# These are stored only if they are set, because earlier releases refuse them.
_OPTIONAL_MEMBERS = ('is_versioned', 'database', 'is_sequential', 'is_one_file', 'choices', 'floors')
# These are stored beside the schemas, where earlier releases ignore them.
_SEPARATE_MEMBERS = ('copied', 'loaded', 'narrowings', 'plain', 'kept_texts')


@dataclass(frozen=True)
class Origin:
    """What a job keeps of the earlier revisions of a query (`edits.py`).

    Attributes:
        binding: The encoded one with which the log began.
        signature: That of all its entries.
        dropped: By the name of a view or an output, the last revision that has dropped its state.
        columns: By table, the columns that any of them has read, with their types.
    """

    binding: str
    signature: str
    dropped: dict[str, int]
    columns: dict[str, dict[str, str]]


@dataclass
class Binding:
    """A schema for each table, and the plan once all are known.

    Attributes:
        untyped: The query's `untyped_digest`.
        generation: How often its state has been converted to wider types or another plan.
        sinks: What the engine has said about the sinks, for a plan that is compiled later (`result_form.py`).
        revision: How often the query has been edited while it ran. The job's binding then has an `origin`.
        handover: While earlier revisions finish their windows. `plan` is then the one that it has combined.
        lateness: In microseconds, for the tables with a clock of their own. It only serves to describe an edit.
        edition: That of the rules for a plan that is compiled later. A job of an earlier release may still run on that
            release's nodes, so it keeps the first.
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
    edition: int = LATEST_EDITION

    @property
    def stored_edition(self) -> int:
        return self.plan.edition if self.plan else self.edition

    @property
    def keeps_rows(self) -> bool:
        """Whether its job gives plain rows where it could give changes. One release always did, and stored no sinks."""
        return self.sinks is None if self.plan is None else has_final_rows(self.plan)

    def signature(self, digest: str) -> str:
        """That of its state. `digest` is the query's."""
        if self.origin is not None:
            return self.origin.signature
        return f'the query {self.plan.fingerprint if self.plan else digest}'

    def with_handover(self, handover: Handover) -> Binding:
        return replace(self, plan=handover.combined(), handover=None if handover.is_over else handover)

    def with_plan(self, plan: Plan) -> Binding:
        """The next generation, in which the query itself has this plan. Raises SqlError."""
        handover = replace(self.handover, plan=plan) if self.handover else Handover(plan)
        return replace(self, generation=self.generation + 1).with_handover(handover)

    def has_schemas(self, schemas: Sequence[Schema]) -> bool:
        """The order of the columns counts, because it is that of `SELECT *`."""
        return json.dumps([*map(vars, self.schemas)]) == json.dumps([*map(vars, schemas)])

    def encode(self) -> str:
        """As text, because JavaScript would reorder the names of columns that look like numbers."""
        schemas = [dict(vars(schema)) for schema in self.schemas]
        # Earlier releases ignore a further member here, but not in a schema.
        guesses = []
        separate: dict[str, list[object]] = {name: [] for name in _SEPARATE_MEMBERS}
        for schema in schemas:
            later = {name: schema.pop(name) for name in _LATER_MEMBERS}
            del schema['sampled_lines']
            for name in _OPTIONAL_MEMBERS:
                value = schema.pop(name)
                is_default = value is getattr(Schema, name)
                if not is_default:
                    later[name] = value
            guesses.append(later)
            for name in _SEPARATE_MEMBERS:
                separate[name].append(schema.pop(name))
        data = {**vars(self), 'schemas': schemas, 'plan': self.plan and self.plan.to_json(), 'guesses': guesses}
        data['edition'] = self.stored_edition
        if self.plan:  # nor in a plan
            data['plan'].pop('edition', None)
        if self.sinks is None:
            del data['sinks']
        data.update(origin=self.origin and vars(self.origin), handover=self.handover and self.handover.to_json())
        for name in ('revision', 'origin', 'handover', 'lateness', 'edition'):  # these are stored only if they are set
            if not data[name]:
                del data[name]
        data.update((name, values) for name, values in separate.items() if any(values))
        return b64encode(zlib.compress(json.dumps(data).encode())).decode()

    @staticmethod
    def decode(text: str) -> Binding:
        data = json.loads(zlib.decompress(b64decode(text)))
        # Earlier releases stored only whether the columns are from a sample.
        sampled = []
        for stored in data['schemas']:
            columns = list(stored['columns'] or ())
            sampled.append({'guessed': columns if stored['is_inferred'] else []})
        guesses = data.get('guesses') or sampled
        schemas = [Schema(**stored, **guessed) for stored, guessed in zip(data['schemas'], guesses)]
        for schema in schemas:
            schema.choices = schema.choices and {name: Choice(*other) for name, other in schema.choices.items()}
        for name in _SEPARATE_MEMBERS:
            for schema, value in zip(schemas, data.get(name, ())):
                setattr(schema, name, value)
        for schema in schemas:
            schema.narrowings = [Narrowing(*fields) for fields in schema.narrowings]
        optional = ('untyped', 'generation', 'sinks', 'revision', 'lateness')
        others = {name: data[name] for name in optional if name in data}
        if 'guesses' not in data and not data['plan']:
            others['sinks'] = {}  # that release gave changes
        if 'origin' in data:
            others['origin'] = Origin(**data['origin'])
        if 'handover' in data:
            others['handover'] = Handover.from_json(data['handover'])
        others['edition'] = data.get('edition', FIRST_EDITION)
        plan = data['plan'] and Plan.from_json({**data['plan'], 'edition': others['edition']})
        if plan and 'guesses' not in data:
            _distrust_numbers(schemas, plan)
        return Binding(schemas, plan, **others)


def _distrust_numbers(schemas: Sequence[Schema], plan: Plan) -> None:
    """Earlier releases took the types of a folder's first Parquet file for declared, and cast other files to them."""
    for schema, table in zip(schemas, plan.inputs):
        if schema.columns and schema.form == ROWS and not schema.is_inferred:
            own = [name for name, kind in table.columns.items() if kind == schema.columns.get(name)]
            schema.guessed = table.inferred = [name for name in own if NUMBER_TYPES.fullmatch(table.columns[name])]
