update waggle.outbox set last_error = $2 where sequence = any($1)
