-- For read_timers.sql: the newest $5 dead timers of the queues before the creation time $3 and message ID $4. It sorts them all.
select t.*, row_number() over (order by t.at desc, t.message_id desc) as ord
from (
  select t.* from unnest($2::text[]) as q (name)
  cross join lateral (
    select t.ctid as place, t.queue, t.created_at as at, t.message_id, octet_length(t.content) as size from waggle.timer t
    where t.tenant = $1 and t.queue = q.name and t.due_at is null and (t.created_at, t.message_id) < ($3::timestamptz, $4::uuid)
    order by t.timer_key offset 0
  ) t
  order by t.at desc, t.message_id desc limit $5::int
) t
