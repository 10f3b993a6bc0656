-- DeleteQueue, last: what hangs on the queue itself.
with notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), $1::bigint), 'null' on conflict do nothing
),
     letters as (delete from waggle.dead_letter where queue_id = $1),
     groups as (delete from waggle.consumer_group where queue_id = $1),
     sums as (delete from waggle.queue_stat where queue_id = $1)
delete from waggle.queue where id = $1
