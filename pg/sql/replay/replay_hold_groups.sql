-- ReturnReplays, after the queue: locks the groups of queue $1 that have replays, in ID order, and returns their names. The new
-- generation makes brokers reload their open messages.
with held as materialized (
  select g.id from waggle.consumer_group g
  where g.queue_id = $1
    and (select true from waggle.replay r where r.queue_id = $1 and r.group_name = g.name order by r.due_at desc limit 1)
  order by g.id for no key update
), changed as (
  update waggle.consumer_group g set generation = g.generation + 1 from held h where g.id = h.id
  returning g.name, g.queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select name from changed
