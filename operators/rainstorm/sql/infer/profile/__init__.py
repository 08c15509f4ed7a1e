"""Gathers facts about the values of a sample or a later batch. Nothing here chooses a type."""
