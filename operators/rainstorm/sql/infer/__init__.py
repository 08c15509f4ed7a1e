"""Chooses the types of the columns that nothing declares. README.md has the model."""
