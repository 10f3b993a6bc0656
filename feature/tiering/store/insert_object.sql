-- InsertObject: registers an upload, if $4 is the recorded location, and if queue $2 uses the store and has version $5 (any, for 0).
-- With -1, the queue does not matter.
-- Returns whether the queue does, and the new ID or null. Locks the state row against lock_state.sql.
with unchanged as (
  select from waggle.queue q
  where q.id = $2::bigint and $5::bigint in (0, q.version) and q.options ->> 'storage' in ('tiered', 'direct')
  union all
  select where $5::bigint = -1
), inserted as (
  insert into waggle.object (name, queue_id, size)
  select $1::text, $2::bigint, $3::bigint from waggle.object_state t
  where t.location = $4::text and exists (select from unchanged) for key share
  returning id
)
select exists (select from unchanged), (select id from inserted)
