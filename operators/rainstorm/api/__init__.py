"""What users call. It builds the graph and starts a host."""
