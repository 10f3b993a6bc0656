-- UnindexedQueues: up to $1 compacted queues without a key index. Locks nothing.
-- scans queue: queue_compaction holds only the compacted queues
select q.id, q.options from waggle.queue q
where q.options @> '{"compaction": true}'
  and (select true from waggle.compaction_index x where x.queue_id = q.id) is null
order by q.id limit $1::int
