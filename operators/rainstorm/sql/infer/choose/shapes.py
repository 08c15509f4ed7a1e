"""The rule for scalars beside objects or arrays, such as "ann" and {"id": 7}.

JSON keeps the object, but leaves its quotes around the string, so that `name LIKE 'a%'` is false. Text gets that right,
but makes a string of the object.

1. The path is text if the query computes with it as text, and otherwise JSON.
2. JSON's functions parse text, but find no members in a JSON string. So strings that hold JSON stay text.
3. A query that would misread a string in JSON is refused. A followed one rejects an occasional row with one.

A path that the sample has made text also stays text in two more cases:

4. It fills a text column of a table or a Parquet file, whose strings would all get quotes.
5. The job cannot be rebuilt, and the results would be spelled alike, as in a CSV file.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import compress

from ....formats.data_types import format_type, parse_type
from ...duckdb.errors import SqlError
from ...duckdb.text import default_alias
from ...duckdb.types import DataType
from ...plan import Plan
from ...read.conversion import Path, is_nested
from ...read.members import paths_to, type_at_path, with_members
from ...uses.column_uses import Uses
from ...uses.query_index import index_of
from ..column_types import BESIDE_OBJECTS, Candidate
from ..profile.places import path_to
from ..profiles import (
    MOSTLY_DOCUMENTS,
    NESTED,
    ONLY_WORDS,
    REFUSED,
    SCALAR,
    TEXT,
    TOLERATED,
    UNKNOWN,
    Profile,
    having,
    key_of,
    path_of,
    seen,
)
from ..question import TYPED, Picks, Question, Verdict, planned_types
from ..running import Choice, RunningTable
from .narrowing import narrower_candidates


def _prefers_text(uses: Uses, profile: Profile = UNKNOWN) -> bool:
    """Rules 1 and 2."""
    return MOSTLY_DOCUMENTS in profile.kinds and not uses.expects_json if uses.as_json else uses.as_text


def text_for_sampled_json(question: Question, verdict: Verdict, is_accepted: Callable[[Picks], bool]) -> Picks:
    plan = verdict.accepted_plan()
    wanted = set()
    for side, table in enumerate(question.tables):
        planned = planned_types(plan, table.name)
        for name in filter(planned.__contains__, table.types.plain):
            column_type = parse_type(planned[name])
            for path in paths_to(column_type, 'json', (name,)):
                uses = table.uses.of(column_type, path)
                if _is_united_with_text(uses, path, plan) or _prefers_text(uses, table.shapes(column_type, path)):
                    wanted.add((side, path))
    texts = [pick for pick in narrower_candidates(question) if pick[1].kind == 'string'] if wanted else []
    return tuple((side, text) for side, text in texts if (side, path_to(text.column, text.place or ())) in wanted)


def _is_united_with_text(uses: Uses, path: Path, plan: Plan) -> bool:
    """Whether a set operation combines JSON with another table's text, which DuckDB would try to parse."""
    namesakes = (parse_type(spec.columns[path[0]]) for spec in plan.inputs if path[0] in spec.columns)
    has_text = any(type_at_path(kind, path[1:]) == ('string',) for kind in namesakes)
    return has_text and uses.is_united and not uses.as_json


def quote_notes(question: Question, verdict: Verdict) -> list[str]:
    """Mentions strings that a typed output gets as JSON. After the sample, an object would have left them text (4)."""
    plan = verdict.accepted_plan()
    notes = []
    for table, types in zip(question.tables, verdict.types):
        outputs = [output for form, output in zip(table.output_formats, plan.each_output()) if form == TYPED]
        if not any('json' in kind for output in outputs for kind in output.columns.values()):
            continue
        for name in sorted(table.guessed.intersection(plan.used[table.name])):
            column_type = types.type_of(name)
            for path in paths_to(column_type, 'json', (name,)):
                if types.has_strings(path) and not table.uses.of(column_type, path).as_json:
                    notes.append(
                        f'{".".join(path)} of {default_alias(table.name)} has strings beside objects or arrays, so it '
                        'is read as JSON, in which strings keep their quotes. To choose between JSON and VARCHAR, '
                        f'declare the type with {question.option}'
                    )
    return notes


def preferring_text(table: RunningTable, change: Candidate) -> Candidate:
    """The change, with text instead of JSON for a scalar where (1) asks for that.

    The next attempt at the batch would find it too, but state can often be converted to text, and never from JSON.
    """
    name = change.column
    if name not in table.spec.columns or name not in table.plain:
        return change
    column_type = parse_type(change.kind)
    for path in list(paths_to(column_type, 'json', (name,))):
        before = type_at_path(table.type_of(name), path[1:])
        if before is not None and not is_nested(before):
            column_type = _as_text(table, column_type, path) or column_type
    return change._replace(kind=format_type(column_type))


def _as_text(table: RunningTable, column_type: DataType, path: Path) -> DataType | None:
    as_text = with_members(column_type, {path: ('string',)}, path[:1])
    is_better = _prefers_text(table.uses.of(column_type, path)) and table.accepts(path[0], format_type(as_text))
    return as_text if is_better else None


def text_for_json(table: RunningTable) -> Choice:
    choice = Choice()
    for key, profile in having(table.profiles, SCALAR):
        path = path_of(key)
        name = '.'.join(path)
        known = _chosen_type(choice, table, path[0])
        uses = table.uses.of(known, path)
        if as_text := _as_text(table, known, path):
            _change(choice, path, as_text)
            continue
        if uses.may_misread_quotes:
            problem = f'the column {name} is JSON, so its strings keep their quotes, and its numbers sort as text'
            remedy = f"remove the quotes with {name}->>'$', or declare the column as JSON to keep them"
        elif uses.as_json:
            problem = f'the column {name} is JSON, so the query finds no members in its strings that hold JSON'
            remedy = 'declare the column as VARCHAR to parse them, or as JSON to leave them strings'
        else:  # the query only shows the values
            _tolerate(choice, table, path)
            continue
        can_reject = table.rejects_unusable and not table.spec.changing
        if uses.trips_over_quotes or table.types.has_strings(path) or not can_reject:  # (3)
            return Choice(refusal=SqlError(f'{table.spec.name}: {problem}; {remedy}'))
        choice.rejected.update({value.row: f'{problem}; {remedy}' for value in profile.values_of(SCALAR)})
    return choice


def json_for_text(table: RunningTable) -> Choice:
    choice = Choice()
    nested = list(having(table.profiles, NESTED))
    paths = [path_of(key) for key, profile in nested if REFUSED not in profile.kinds]
    table.try_together((path[0], format_type(_as_json(table.known_type(path[0]), path))) for path in paths)
    for key, profile in nested:
        path = path_of(key)
        name = '.'.join(path)
        as_json = _as_json(_chosen_type(choice, table, path[0]), path)
        if REFUSED in profile.kinds:
            problem = (
                f'column {name}: an object or array does not fit the text that the job has stored; '
                'to read such rows, declare the column as VARCHAR or JSON, and start over with --restart'
            )
            choice.rejected.update({value.row: problem for value in profile.values_of(NESTED)})
        elif _needs_json(table, path, profile, format_type(as_json)):
            _change(choice, path, as_json)
        else:
            problem = f'an object or array in the column {name} is read as text, like the other values'
            remedy = 'declare the column as VARCHAR to confirm that, or as JSON'
            topic = _tolerate(choice, table, path)
            choice.notes[topic] = f'{table.spec.name}: {problem}; {remedy}'
    return choice


def _as_json(column_type: DataType, path: Path) -> DataType:
    return with_members(column_type, {path: ('json',)}, path[:1])


def _needs_json(table: RunningTable, path: Path, profile: Profile, kind: str) -> bool:
    name = path[0]
    uses = table.uses.of(table.type_of(name), path)
    parses_strings = uses.as_json and ONLY_WORDS not in profile.kinds  # (2)
    needs_text = uses.as_text or uses.relies_on_spelling or uses.is_united or parses_strings
    if needs_text or table.types.has_had(name, kind) or not table.accepts(name, kind):
        return False
    can_rebuild = table.abilities.can_rebuild
    if formats := _formats_that_show(table, Candidate(name, kind)):
        if can_rebuild:
            return TYPED not in formats or TEXT not in profile.kinds  # (4)
        return TYPED not in formats and formats != {'csv'}  # (5)
    # to_json() gives JSON for text too, so the types of the results do not show the difference.
    return uses.as_json or index_of(table.query.sql).builds_json or (can_rebuild and not uses.may_need_text)


def _formats_that_show(table: RunningTable, change: Candidate) -> set[str]:
    """The formats of the outputs that would get other types."""
    retyped = table.query.retyped_outputs(change)
    formats = table.query.table.output_formats
    if len(formats) != len(retyped):  # an earlier revision of the query is still running
        formats = [TYPED] * len(retyped)
    return set(compress(formats, retyped))


def _chosen_type(choice: Choice, table: RunningTable, name: str) -> DataType:
    changed = (parse_type(change.kind) for change in choice.changes if change.column == name)
    return next(changed, None) or table.known_type(name)


def _change(choice: Choice, path: Path, column_type: DataType) -> None:
    others = [change for change in choice.changes if change.column != path[0]]
    choice.changes = [*others, Candidate(path[0], format_type(column_type), BESIDE_OBJECTS)]
    choice.paths.append(key_of(path))
    choice.problem = choice.problem or f'the column {".".join(path)} has objects or arrays beside other values'


def _tolerate(choice: Choice, table: RunningTable, path: Path) -> str:
    """Returns the topic of the message about it."""
    choice.learned[key_of(path)] = seen(TOLERATED)
    return f'{table.spec.name} {".".join(path)} nested'
