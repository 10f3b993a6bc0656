-- KeepCancelled: copies the timer that the next statement cancels to the history of its queue's group tasks, if that keeps one.
-- $1 to $5 are as in cancel.sql, and $6 is its message ID, or null for any. cancelled.go describes the row. Locks the timer.
with cancelled as materialized (
  select t.message_id, t.sealed, t.zstd, t.content from waggle.timer t
  where t.tenant = $1 and t.queue = $2 and t.timer_key = $3 and (not $4::boolean or t.producer_sub = coalesce($5::bytea, ''))
    and (t.message_id = $6::uuid) is not false
  for update of t
)
insert into waggle.message_history (
  group_id, partition_id, first_offset, ordinal, members, recorded_at, attempt, sealed, outcome, state, hashes, body)
select g.id, 0, ('x' || left(id.hex, 16))::bit(64)::bigint, ('x' || right(id.hex, 16))::bit(64)::bigint, 0, now(), 0, c.sealed, '',
       'cancelled', '', set_byte('\x00', 0, c.zstd::int) || c.content
from cancelled c
cross join lateral (select encode(uuid_send(c.message_id), 'hex') as hex) id
cross join (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q
cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id and g.name = 'tasks' limit 1) g
where g.id < 0 and g.history_seconds > 0 and id.hex ~ '^[0-7].{11}7...[89ab]'
on conflict do nothing
