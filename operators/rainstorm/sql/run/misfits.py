"""Finds wider types for a batch whose values do not fit the types that were guessed from the first rows.

If `price` was guessed to be an integer and a batch has 2.5, this raises `NarrowTypes` with a double for `price`. The
job then plans its query again and repeats the batch. If no allowed type holds a value, its row is rejected.

A *problem* is the message that says why a row cannot be read. A *misfit* is a problem which says that a value does not
fit the type of its column (`read/problems.py`).
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import compress

from ..._dataclass import replace
from ...formats.data_types import format_type, parse_type
from ..duckdb.errors import SqlError
from ..duckdb.text import commas
from ..read.empty_objects import sampled_values
from ..read.input_formats import has_bare_values
from ..read.members import paths_to
from ..read.mixed_values import may_fit
from ..read.ordered_values import is_signed_number
from ..read.postgres_values import request_for
from ..read.problems import is_ambiguity, is_misfit, misfit_column, misfit_of_guess, misfit_value
from ..read.typed_rows import TypedRows
from ..read.wider_types import with_text_for_null
from .candidate_types import CandidateTypes
from .guesses import NarrowTypes
from .raw_batch import RawBatch

# The misfits of each column that has any.
MisfitsByColumn = dict[str, list[str]]
_SIGNED_STRING = (
    'column {}: the query sorts its numbers, but a string with a plus sign may be no number; '
    'declare the column as BIGINT or as VARCHAR'
)


class Misfits:
    def __init__(self, batch: RawBatch) -> None:
        self._batch = batch
        self._database = batch.database
        self._spec = batch.spec
        self._guesses = batch.guesses
        self._candidates = CandidateTypes(batch)

    def check_values(self, problems: Collection[str]) -> None:
        """Raises NarrowTypes if a wrong guess has caused one of the problems."""
        self._check_postgres_values(problems)
        self._refuse_ambiguous_casts(problems)
        guessed = [name for name in self._spec.columns if name in self._guesses.columns]
        misfits = _by_column([[problem] for problem in problems], guessed)
        if any(self._may_widen(name, misfits[name]) for name in misfits):
            self._request_wider_types(guessed)

    def _request_wider_types(self, guessed: Sequence[str]) -> None:
        """Raises NarrowTypes if wider types for the `guessed` columns would let more rows in."""
        undecided = list(guessed)
        types = dict(self._spec.columns)
        first_problem = ''
        while misfits := self._misfits_with(types, undecided):
            self._check_commas(misfits)
            wider, remaining = self._try_candidates(types, undecided, misfits)
            # If a column still has misfits, their rows will be rejected, and must not widen other columns.
            # So only that column is decided now, and the next round ignores those rows.
            rejecting = next((name for name in undecided if name in remaining), None)
            decided = list(misfits) if rejecting is None else [rejecting]
            for name in decided:
                if wider[name] != types[name]:
                    types[name] = wider[name]
                    first_problem = first_problem or misfits[name][0]
            if rejecting is None:
                break
            undecided.remove(rejecting)
        if first_problem:
            changed = {name: kind for name, kind in types.items() if kind != self._spec.columns[name]}
            raise NarrowTypes(changed, first_problem)

    def _try_candidates(
        self, types: Mapping[str, str], names: Sequence[str], misfits: MisfitsByColumn
    ) -> tuple[dict[str, str], MisfitsByColumn]:
        """Returns the narrowest types that leave the fewest misfits, and the misfits that remain."""
        wider = dict(types)
        remaining = dict(misfits)
        candidates = {name: self._candidates.for_column(name, problems) for name, problems in misfits.items()}
        while columns := [name for name in remaining if candidates[name]]:
            # Each trial reads the whole batch, so all columns try their next type together.
            trial_types = {name: format_type(candidates[name].pop(0)) for name in columns}
            trial_misfits = self._misfits_with({**wider, **trial_types}, names)
            for name, kind in trial_types.items():
                is_better = len(trial_misfits.get(name, ())) < len(remaining[name])
                if not (is_better and self._may_become(name, kind)):
                    continue
                wider[name] = kind
                if name in trial_misfits:
                    remaining[name] = trial_misfits[name]
                else:
                    del remaining[name]
        return wider, remaining

    def _misfits_with(self, types: Mapping[str, str], names: Sequence[str]) -> MisfitsByColumn:
        """Reads the batch again with these types, and returns the misfits of the columns in `names`."""
        columns = {name: format_type(with_text_for_null(parse_type(kind))) for name, kind in types.items()}
        typed = TypedRows(replace(self._spec, columns=columns), self._batch.format, is_strict=False)
        return _by_column(typed.all_problems(self._database, self._batch.blocks), names)

    def check_odd_values(self, odd_columns: Mapping[str, str]) -> None:
        """Raises NarrowTypes for values such as +49, which fit but would have had another type in the sample.

        `odd_columns` maps a column of the table to the column of `staged` that repeats such values as JSON.
        """
        if not odd_columns:
            return
        rows = 'FROM staged WHERE problem IS NULL'
        (counts,) = self._database.rows(f'SELECT {commas(f"count({odd})" for odd in odd_columns.values())} {rows}')
        columns = {}
        problem = ''
        are_quotes_odd = has_bare_values(self._batch.format) and not self._guesses.casts_quoted
        for name, odd in compress(odd_columns.items(), counts):
            distinct_values = f'SELECT {odd} {rows} AND {odd} IS NOT NULL GROUP BY 1 ORDER BY min(rowid)'
            values = self._batch.json_values(distinct_values)
            known = self._batch.known_type(name)
            if self._guesses.is_csv and self._guesses.order(known, (name,)).is_ordered:
                values = [value for value in values if not is_signed_number(str(value))]
            usable_types = self._candidates.usable_types(name, known)
            wider = usable_types.for_odd_values(values, are_quotes_odd)
            if wider != known:
                columns[name] = format_type(wider)
                problem = problem or misfit_of_guess(name, values[0], self._spec.columns[name])
        if columns:
            raise NarrowTypes(columns, problem)

    def signed_strings(self, odd_columns: Mapping[str, str]) -> dict[int, str]:
        """The problems of rows with a JSON string such as "+49" among numbers that the query only sorts.

        Text would misorder the numbers, and a cast would take the sign off a phone number. A bounded query fails.
        """
        problems: dict[int, str] = {}
        for name, odd in odd_columns.items() if has_bare_values(self._batch.format) else ():
            column_type = parse_type(self._spec.columns[name])
            rows = self._database.rows(f"""SELECT rowid, {odd} FROM staged WHERE contains({odd}, '"+')""")
            for path in paths_to(column_type, 'int64', (name,)) if rows else ():
                if not self._guesses.order(column_type, path).only_orders:
                    continue
                for n, value in rows:
                    line = f'{{{json.dumps(name)}:{value.decode()}}}'
                    if any(str(member).startswith('+') for member in sampled_values(line, column_type, path)):
                        problems[n] = _SIGNED_STRING.format('.'.join(path))
        # A rejected change deletes its key, which the cast may have turned into that of another row.
        if problems and (self._spec.changing or not self._guesses.rejects_unusable):
            raise SqlError(f'{self._spec.name}: {problems[min(problems)]}')
        return problems

    def _may_widen(self, name: str, problems: Sequence[str]) -> bool:
        """Whether an allowed type may hold one of the values, judging only by the messages.

        Without this quick test, a stream with a bad value in every batch would read each batch several times.
        """
        if not self._guesses.rejects_unusable:
            return True
        values = {misfit_value(problem, name) for problem in problems}
        if self._guesses.is_csv and any(',' in value for value in values):
            return True  # it may be a decimal comma
        for kind in self._candidates.for_column(name, problems):
            if any(may_fit(value, kind) for value in values) and self._may_become(name, format_type(kind)):
                return True
        return False

    def _may_become(self, name: str, kind: str) -> bool:
        return not self._guesses.rejects_unusable or self._guesses.accepts(name, kind)

    def _check_commas(self, misfits: MisfitsByColumn) -> None:
        """Raises NarrowTypes for a column's first decimal commas, and SqlError for an ambiguous number among them."""
        kinds = {}
        for name, problems in misfits.items():
            if is_ambiguity(problems[0], name) and name in self._spec.spelling.get('commas', ()):
                raise SqlError(f'{self._spec.name}: {problems[0]}')
            has_comma = any(',' in misfit_value(problem, name) for problem in problems)
            if has_comma and (kind := self._batch.first_comma_kind(name)):
                kinds[name] = kind
        if kinds:
            raise NarrowTypes(kinds, f'the column {next(iter(kinds))} has no decimal comma in the first rows')

    def _refuse_ambiguous_casts(self, problems: Collection[str]) -> None:
        """Fails the job if the query casts text such as 1.200 to a number, and the point may mark thousands."""
        for name in self._spec.spelling.get('cast', ()):
            for problem in problems:
                if is_ambiguity(problem, name):
                    raise SqlError(f'{self._spec.name}: {problem}')

    def _check_postgres_values(self, problems: Collection[str]) -> None:
        """A valid enum or number from PostgreSQL is never rejected: either its type widens, or the job fails."""
        for name, meaning in self._spec.meanings.items():
            problem = next((problem for problem in problems if is_misfit(problem, name)), None)
            if problem is None or meaning.kind not in ('enum', 'decimal', 'numeric'):
                continue
            if request := request_for(meaning, misfit_value(problem, name)):
                raise NarrowTypes({name: request}, problem)
            raise SqlError(
                f'{self._spec.name}: {problem}, and no other type computes with all its values without rounding them; '
                f'cast the column in the query, as in {name}::DOUBLE, and start over with --restart'
            )


def _by_column(rows: Iterable[Sequence[str]], names: Sequence[str]) -> MisfitsByColumn:
    """Groups the misfits of the columns in `names`, given the list of problems of each row.

    Any other problem rejects its row whatever these columns become, so the row's later problems are ignored.
    """
    found: MisfitsByColumn = {name: [] for name in names}
    for problems in rows:
        for problem in problems:
            name = misfit_column(problem, found)
            if name is None:
                break
            found[name].append(problem)
    return {name: problems for name, problems in found.items() if problems}
