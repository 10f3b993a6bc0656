-- For read_timers.sql: the next $5 timers of the queues after the due time $3 and message ID $4. It sorts them all.
select t.*, row_number() over (order by t.at, t.message_id) as ord
from (
  select t.* from unnest($2::text[]) as q (name)
  cross join lateral (
    select t.ctid as place, t.queue, t.due_at as at, t.message_id, octet_length(t.content) as size from waggle.timer t
    where t.tenant = $1 and t.queue = q.name and ((t.due_at, t.message_id) > ($3::timestamptz, $4::uuid)) is true
    order by t.timer_key offset 0
  ) t
  order by t.at, t.message_id limit $5::int
) t
