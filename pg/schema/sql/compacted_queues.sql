-- checkCompaction: the first $1 queues that have ever had compaction. Locks nothing.
-- scans queue: a migration command checks the whole installation
select q.name from waggle.queue q where q.options @> '{"everCompacted": true}' order by q.name limit $1::int
