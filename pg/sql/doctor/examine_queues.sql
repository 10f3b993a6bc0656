-- Examination.Unread: queues that were pushed to over at least $1 s, up to now, and that nobody asked for a message
-- meanwhile, by the minutes that brokers write; the most pushed first, at most $2. Locks nothing.
with unread as materialized (
  select m.queue_id, sum(m.push_messages)::bigint as pushed
  from waggle.queue_metric m
  where m.minutes = 1 and m.bucket > (select now() - make_interval(secs => $1::float8 + 300)) and m.bucket <= (select now())
  group by m.queue_id
  having sum(m.pop_requests) = 0 and max(m.parked) = 0
    and min(m.bucket) filter (where m.push_messages > 0) < now() - make_interval(secs => $1::float8)
    and max(m.bucket) filter (where m.push_messages > 0) > now() - interval '3 minutes'
)
select q.tenant::text, q.name, u.pushed, coalesce((select s.pending from waggle.queue_stat s where s.queue_id = q.id), 0)
from unread u join waggle.queue q on q.id = u.queue_id
where not q.options @> '{"kafka": true}' -- Kafka consumers do not pop
  and (
    select true from waggle.idle_period p
    where p.queue_id = q.id and p.group_name = '' and p.until > now() - make_interval(secs => $1::float8 + 300)
      and coalesce(nullif(p.until, 'infinity'), (select r.seen_at from waggle.idle_run r where r.id = p.run))
        > now() - make_interval(secs => $1::float8 + 300)
    limit 1) is null
order by 3 desc, 2
limit $2
