-- holdsReferences: whether a segment of queue $1 names an object, or an incomplete object may still gain a reference.
-- Locks nothing.
select exists (
  select from waggle.object o
  where o.queue_id = $1 and o.delete_after is null
    and (not o.complete or (select true from waggle.segment s where s.object_id = o.id limit 1))
)
