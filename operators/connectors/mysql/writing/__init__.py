"""Writing batches to a table. `writer` has the transaction, and the other files its parts."""
