"""Asks which types a batch needs, with only a view and no job."""

from rainstorm.sql.api import Abilities, RunningTable, TableTypes, TypeCheck
from rainstorm.sql.infer.column_types import Dialect
from rainstorm.sql.read.input_formats import Csv


def wanted_types(view, data, layout, guessed=()):
    """Absorbs a batch of the only table, unless that asks for changes. Returns their types or requests by column."""
    (spec,) = view._plan.inputs
    types = TableTypes(is_sampled=True, dialect=Dialect(is_csv=isinstance(layout, Csv)))
    check = TypeCheck(RunningTable(spec, types, guessed, abilities=Abilities(can_add_fields=True)))
    view.absorb(spec.name, data, layout, check=check)
    return {change.column: change.kind or change.request for change in check.choice.changes} if check.choice else {}
