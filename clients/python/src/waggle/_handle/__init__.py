"""Job handles: their string form, their requests and their waits."""
