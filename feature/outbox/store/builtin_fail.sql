update waggle.outbox set last_error = $2
where sequence = any(array(select sequence from waggle.outbox where sequence = any($1) for update skip locked))
