-- Retry: makes failed rows of waggle.outbox pending again.
-- scans outbox: its index holds only the failed rows
update waggle.outbox set last_error = null where last_error is not null and $1 in ('', id::text)
