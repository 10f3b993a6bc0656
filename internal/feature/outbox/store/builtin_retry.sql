update waggle.outbox set last_error = null where last_error is not null and $1 in ('', id::text)
