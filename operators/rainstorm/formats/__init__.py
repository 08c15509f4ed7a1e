"""Detects and converts the formats of input, times and results. The readers are in the package's top folder."""
