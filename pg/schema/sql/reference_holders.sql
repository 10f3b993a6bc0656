-- checkReferences, under the exclusive lock on the gate: the first $1 queues that may hold references. Locks nothing.
-- scans queue: a migration command checks the whole installation
select name from waggle.queue where read_floor >= 5 order by name limit $1::int
