-- For read_timers.sql: the next $5 timers of all the tenant's queues after the due time $3 and message ID $4.
select t.*, row_number() over (order by t.at, t.message_id) as ord
from (
  select t.ctid as place, t.queue, t.due_at as at, t.message_id,
         case when t.queue = any ($2::text[]) then octet_length(t.content) else 0 end as size
  from waggle.timer t
  where t.tenant = $1 and t.due_at is not null and (t.due_at, t.message_id) > ($3::timestamptz, $4::uuid)
  order by t.due_at, t.message_id limit $5::int
) t
