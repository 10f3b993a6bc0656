-- Retention.Run: up to $2 partitions of the queues $1. Locks nothing.
select p.id from unnest($1::bigint[]) as q (id)
cross join lateral (select p.id from waggle.partition p where p.queue_id = q.id limit $2::int) p
limit $2::int
