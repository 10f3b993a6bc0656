-- checkCompaction: the first $1 queues that have ever had compaction. Locks nothing.
select q.name from waggle.queue q where q.options @> '{"everCompacted": true}' order by q.name limit $1::int
