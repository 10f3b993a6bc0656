-- Examination.Unread: queues that were pushed to over at least $1 s, up to now, and that nobody asked for a message
-- meanwhile, by the minutes that brokers write; the most pushed first, at most $2. Locks nothing.
select q.tenant::text, q.name, sum(m.push_messages)::bigint, coalesce(max(s.pending), 0)::bigint
from waggle.queue_metric m join waggle.queue q on q.id = m.queue_id left join waggle.queue_stat s on s.queue_id = q.id
where m.minutes = 1 and m.bucket > clock_timestamp() - make_interval(secs => $1::float8 + 300)
  and not q.options @> '{"kafka": true}' -- Kafka consumers do not pop
group by q.id
having sum(m.pop_requests) = 0 and max(m.parked) = 0
  and min(m.bucket) filter (where m.push_messages > 0) < clock_timestamp() - make_interval(secs => $1::float8)
  and max(m.bucket) filter (where m.push_messages > 0) > clock_timestamp() - interval '3 minutes'
order by 3 desc, 2
limit $2
