-- WriteTasks, after lock_queues.sql: locks the group tasks of queue $1, which waits for its current round. The new generation makes
-- every broker read the rules before its next one.
with changed as (
  update waggle.consumer_group set generation = generation + 1 where queue_id = $1 and name = 'tasks' and id + 0 < 0
  returning queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select from changed
