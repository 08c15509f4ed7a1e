"""What the Iceberg and Delta Lake sinks share."""
