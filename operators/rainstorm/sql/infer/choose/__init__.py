"""Chooses types from profiles and uses. Nothing here reads a batch or changes a job."""
