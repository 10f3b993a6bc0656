-- checkDirect, under the exclusive lock on the gate: the first $1 queues with storage=direct. Locks nothing.
-- scans queue: a migration command checks the whole installation
select name from waggle.queue where options @> '{"storage": "direct"}' order by name limit $1::int
