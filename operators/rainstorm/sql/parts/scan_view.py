"""The view of a scanning task (`scans.py`)."""

from __future__ import annotations

from ..plan import Plan
from .part_plans import Outbox
from .part_view import PartView
from .scans import scan_outbox, scan_plan


class ScanView(PartView):
    """Its role is the name of its table."""

    def _part_plans(self, stored: Plan, role: str) -> tuple[Plan, Plan, list[int]]:
        return scan_plan(self._whole, role), scan_plan(stored, role), []

    @property
    def _outbox(self) -> Outbox:
        return scan_outbox(self._whole, str(self._role))
