"""The programs on which releases disagree, and the current build follows one that the judge does not."""

# Maps a pattern for the names of programs to that release.
FOLLOWED_RELEASES = {
    # The judge compares all values as text, and so puts 9 above 100.
    'readings/*/extremes': '30461201',
    # A quoted number makes its column text. The extremes are the judge's, but as strings.
    'json-quoted-numbers/*/extremes': '30461201',
    # These sinks spell an interval unlike the judge, and a4f4198c lacks the row with seven digits.
    'durations/*/parquet': '30461201',
    'durations/*/sqlite': '30461201',
}
