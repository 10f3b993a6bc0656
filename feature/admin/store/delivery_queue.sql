-- DeliveryQueue: the queue $2 of tenant $1, its group $3 where there is one, and the last minute or hour in which brokers
-- say that somebody popped from the queue or waited for it. They say so each minute. Looks a week back.
-- Locks nothing.
-- Until queue_metric_queue is built, it probes each minute and hour, because a range would pass the rows of all queues.
with queue_index as materialized (
  select exists (select from pg_index x where x.indexrelid = to_regclass('waggle.queue_metric_queue') and x.indisvalid) as built
)
select q.id, q.options, clock_timestamp(), g.id is not null, g.registered_at is not null, coalesce(g.start_mode, 0::smallint),
       g.start_at, coalesce(g.conflation, false), a.bucket, coalesce(g.id, 0),
       coalesce(nullif(g.delivery, 'unset'), 'partition'), coalesce(g.max_in_flight, 0),
       coalesce(g.rate_per_second, 0), coalesce(g.paused, false),
       to_jsonb(g.topics)::text, coalesce(g.filter, ''),
       coalesce(g.max_open, 0), coalesce(g.fair, false),
       coalesce(g.max_in_flight_per_partition, 0), coalesce(g.history_seconds, 0),
       coalesce(g.rate_tokens, 0), g.rate_at
from (select * from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q
left join lateral (select * from waggle.consumer_group g where g.queue_id = q.id and g.name = $3 limit 1) g on true
left join lateral (
  select greatest(max(m.bucket), (
    select date_trunc('minute', max(p.until)) from (
      (select p.until from waggle.idle_period p
       where p.queue_id = q.id and p.group_name = '' and p.until <= now() order by p.until desc limit 1)
      union all
      select (select r.seen_at from waggle.idle_run r where r.id = p.run) from waggle.idle_period p
      where p.queue_id = q.id and p.group_name = '' and p.until = 'infinity'
    ) p where p.until between now() - interval '168 hours' and clock_timestamp())) as bucket
  from (values (1, now() - interval '1 hour'), (60, now() - interval '168 hours')) as i (minutes, since)
  cross join lateral (
    (select m.bucket from waggle.queue_metric m
     where (select built from queue_index) and m.queue_id = q.id and m.minutes = i.minutes and m.bucket > i.since and m.bucket <= now()
       and (m.pop_requests > 0 or m.parked > 0)
     order by m.bucket desc limit 1)
    union all
    select m.bucket
    from generate_series(date_bin(i.minutes * interval '1 minute', now(), 'epoch'), i.since, i.minutes * interval '-1 minute') as b (at)
    cross join lateral (
      select m.bucket from waggle.queue_metric m
      where m.minutes = i.minutes and m.bucket = b.at and m.queue_id = q.id and (m.pop_requests > 0 or m.parked > 0) limit 1
    ) m
    where not (select built from queue_index)
  ) m
) a on true
