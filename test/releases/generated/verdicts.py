"""Decides whether the current build may differ from the last release as it does."""

# The sorted rows of a result, or FAILED for any exit code other than 0.
Outcome = list[str]
FAILED = ['failed']
UNEXPLAINED = 'UNEXPLAINED'


def verdict_on(current: Outcome, judge: Outcome, released: Outcome) -> str:
    if current == released and current != FAILED:  # a program that never runs compares nothing
        return 'same' if current == judge else 'same, but unlike the judge'
    if current == judge:
        return 'corrected'
    if current == FAILED and released not in (judge, FAILED):
        return 'refused instead of a wrong result'
    return UNEXPLAINED
