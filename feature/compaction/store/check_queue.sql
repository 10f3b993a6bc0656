-- IsCurrent: whether index $1 is still in use, and its queue's options still have version $2. Locks nothing.
select exists (
  select from waggle.compaction_index x
  where x.id = $1::bigint and (select q.version from waggle.queue q where q.id = x.queue_id) = $2::bigint)
