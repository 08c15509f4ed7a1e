"""Reads and converts what earlier releases stored. No new job uses anything here."""
