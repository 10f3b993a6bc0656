-- QueueEndPush: records the ending $6 of the delayed push that the next statement cancels or replaces. $1 to $5 are as in cancel.sql.
-- The records last as long as the longest history among the queue's groups, and at least a day. Locks the timer.
with ended as materialized (
  select t.tenant, t.queue, t.timer_key, t.message_id, now() + interval '1 second' * greatest(86400, (
    select max(g.history_seconds) from waggle.consumer_group g where g.queue_id = (
      select q.id from waggle.queue q where q.tenant = any (array[t.tenant]) and q.name = t.queue order by q.tenant limit 1))) as expires_at
  from waggle.timer t
  where t.tenant = $1 and t.queue = $2 and t.timer_key = $3 and (not $4::boolean or t.producer_sub = coalesce($5::bytea, ''))
  for update of t
), by_key as (
  insert into waggle.cancelled_timer (tenant, queue, timer_key, cancelled_at, expires_at)
  select tenant, queue, timer_key, now(), expires_at from ended where $6::text = 'cancelled'
  on conflict (tenant, queue, timer_key) do update set cancelled_at = excluded.cancelled_at, expires_at = excluded.expires_at
)
insert into waggle.deferred_job (tenant, queue, message_id, ending, timer_key, expires_at)
select tenant, queue, message_id, $6::text, timer_key, expires_at from ended
on conflict do nothing
