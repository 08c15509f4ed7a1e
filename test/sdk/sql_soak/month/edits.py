"""The ten edits of `app.sql`, by the day after which each is applied. The oracle knows them only by name."""

from __future__ import annotations

from typing import NamedTuple


class Edit(NamedTuple):
    name: str
    replacements: dict[str, str]
    is_correction: bool = False  # it needs --keep-state, and a retry of the dead letters follows
    is_under_load: bool = False  # its position in the input changes no result, so the job need not catch up first

    def applied_to(self, text: str) -> str:
        for old, new in self.replacements.items():
            if text.count(old) != 1:
                raise ValueError(f'the edit "{self.name}" must find {old!r} exactly once')
            text = text.replace(old, new)
        return text


def _new_output(statement: str) -> dict[str, str]:
    return {'CREATE VIEW steps': f'{statement};\n\nCREATE VIEW steps'}


_VERSION = "split_part(agent, '/', 2)"
_KINDS = "COPY (SELECT kind, count(*) AS n FROM events GROUP BY kind) TO 'sqlite:kinds.db/kinds';"
_SDKS = "COPY (SELECT sdk, count(*) AS n FROM events GROUP BY sdk) TO 'sqlite:app.db/sdks'"
_REFUNDS = "COPY (SELECT count(*) AS n, sum(cents) AS cents FROM '${KAFKA}/refunds') TO 'sqlite:app.db/refunds'"
_CARTS = {
    ' AS bought': " AS bought, count(*) FILTER (kind = 'cart') AS carts",
    ' AS buyers': ' AS buyers, sum(carts) AS carts',
}
_MEAN = {'AS cents FROM events': 'AS cents, sum(cents) // count(*) AS mean FROM events', 'every=5s': 'every=2s'}

EDITS = {
    4: Edit('beta versions', {_VERSION: f"replace({_VERSION}, '-beta', '')"}, is_correction=True),
    7: Edit('sdk field', {"id: 'BIGINT'": "id: 'BIGINT', sdk: 'VARCHAR'", 'props FROM raw': 'props, sdk FROM raw'}),
    10: Edit('sdk totals', _new_output(_SDKS)),
    11: Edit('carts in the funnel', _CARTS),
    15: Edit('mean and roll interval', _MEAN, is_under_load=True),
    17: Edit('refunds topic', _new_output(_REFUNDS), is_under_load=True),
    19: Edit('value of sessions', {' AS length': ' AS length, sum(cents) AS cents'}),
    23: Edit('no kinds', {_KINDS: ''}),
    25: Edit('longer wait', {"late := '10m'": "late := '20m'"}),
    28: Edit('bots', {'replace(': "('0' || replace(", '::INTEGER': ')::INTEGER'}, is_correction=True),
}
BACKFILL_EDIT = Edit('largest purchase', {' AS load': ' AS load, max(cents) AS largest'})
