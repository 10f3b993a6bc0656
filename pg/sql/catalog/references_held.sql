-- holdsReferences: whether a segment of queue $1 names an object. Locks nothing.
select exists (
  select from waggle.object o
  cross join lateral (select from waggle.segment s where s.object_id = o.id limit 1) s
  where o.queue_id = $1 and o.delete_after is null
)
