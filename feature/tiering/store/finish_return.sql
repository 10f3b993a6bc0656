-- FinishReturn, under lock_returned_queue.sql: removes the marker of queue $1 if it has no reference. The new version tells
-- the brokers. A direct write does not lock the queue, so an incomplete, unmarked object may still gain references.
with finished as (
  update waggle.queue q set options = q.options - 'everTiered', version = q.version + 1
  where q.id = $1::bigint and not exists (
    select from waggle.object o
    where o.queue_id = $1
      and (not o.complete and o.delete_after is null or (select true from waggle.segment s where s.object_id = o.id limit 1)))
  returning q.id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), id), 'null' from finished on conflict do nothing
)
delete from waggle.tier_partition t where t.queue_id = (select id from finished)
