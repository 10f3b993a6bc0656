-- QueueSeries: sums of the rows of $1 minutes from $2 to $3 in buckets of $4 minutes, of tenant $5 (null: all), queue $6, namespace
-- $7, task $8 and queues $11 where given; by queue if $9 and by broker if $10, else of all. Locks nothing.
-- $12 limits the queues; see grant.Inspectable.
-- A few queues are read through queue_metric_queue. Most queues are cheaper to read in the order of time.
-- scans queue: an operator may ask for all tenants; otherwise it reads at most twice the chosen queues
with chosen as materialized (
  select array_agg(q.id) as ids, jsonb_object_agg(q.id, q.name) as names, count(*) as queues
  from (
    select * from waggle.queue where tenant = $5::uuid and name = $6::text
    union all
    select * from waggle.queue where tenant = $5::uuid and $6::text is null and name = any ($11::text[])
    union all
    select * from waggle.queue where tenant = $5::uuid and $6::text is null and $11::text[] is null
    union all
    select * from waggle.queue where $5::uuid is null and name = $6::text
    union all
    select * from waggle.queue where $5::uuid is null and $6::text is null
  ) q
  where ($7::text is null or q.namespace = $7::text) and ($8::text is null or q.task = $8::text)
    and ($11::text[] is null or q.name = any ($11::text[]))
    and ($12::text[] is null or q.name like any ($12))
), share as materialized (
  select (select true from waggle.queue order by id offset (select 2 * queues from chosen) limit 1) is null
    or not exists (select from pg_index x where x.indexrelid = to_regclass('waggle.queue_metric_queue') and x.indisvalid) as most
), spans (minutes, low, high) as materialized (
  -- Sums of later hours are of a clock that ran ahead.
  select $1::smallint, $2::timestamptz,
         least($3::timestamptz, case when $1::smallint = 60 then date_trunc('hour', now() - interval '5 minutes') end)
  union all -- what has not been summed up yet, as metric_rolled.sql has it
  select 1, greatest($2::timestamptz, (
    select r.bucket + interval '1 hour' from waggle.queue_metric r
    where r.minutes = 60 and r.bucket < date_trunc('hour', now() - interval '5 minutes') order by r.bucket desc limit 1)), $3::timestamptz
  where $1::smallint = 60
), rows as (
  select m.*, (select names from chosen) ->> m.queue_id::text as name
  from spans s
  cross join lateral (
    (select * from waggle.queue_metric m
     where (select most from share) and m.minutes = s.minutes and m.bucket >= s.low and m.bucket < s.high order by m.bucket)
    union all
    select m.* from unnest((select ids from chosen)) as i (id)
    cross join lateral (select * from waggle.queue_metric m
                        where m.queue_id = i.id and m.minutes = s.minutes and m.bucket >= s.low and m.bucket < s.high offset 0) m
    where not (select most from share)
    offset 0
  ) m
  union all -- A row for each bucket of an idle period. The empty pops are rounded so that they add up.
  select 1, b.low, p.queue_id, p.broker, 0, 0, e.pops, 0, e.pops, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, p.parked, 0,
         (select names from chosen) ->> p.queue_id::text
  from unnest((select ids from chosen)) as i (id)
  cross join lateral (
    select p.queue_id, p.broker, p.parked, p.empty_pops, date_trunc('minute', p.since) as start,
           greatest(date_trunc('minute', p.since), date_trunc('minute', $2 + interval '59.999999 seconds')) as low,
           date_trunc('minute', least($3 - interval '1 microsecond',
             coalesce(nullif(p.until, 'infinity'), (select r.seen_at from waggle.idle_run r where r.id = p.run)))) + interval '1 minute' as high
    from waggle.idle_period p
    where p.queue_id = i.id and p.group_name = '' and p.until >= $2
    offset 0
  ) p
  cross join lateral (
    select greatest(at, p.low) as low, least(at + make_interval(mins => $4::int), p.high) as high
    from generate_series(date_bin(make_interval(mins => $4), p.low, 'epoch'), p.high, make_interval(mins => $4)) at
  ) b
  cross join lateral (
    select (p.empty_pops * extract(epoch from b.high - p.start) / 60)::bigint
         - (p.empty_pops * extract(epoch from b.low - p.start) / 60)::bigint as pops
  ) e
  where b.low < b.high
)
select date_bin(make_interval(mins => $4::int), m.bucket, 'epoch'), case when $9::boolean then m.name else '' end,
    case when $10::boolean then m.broker else '' end,
    sum(m.push_requests)::bigint, sum(m.push_messages)::bigint, sum(m.pop_requests)::bigint, sum(m.pop_messages)::bigint,
    sum(m.pop_empty)::bigint, sum(m.ack_requests)::bigint, sum(m.ack_success)::bigint, sum(m.ack_failed)::bigint,
    sum(m.transactions)::bigint, sum(m.partitions_created)::bigint, sum(m.dead_letters)::bigint, sum(m.expired)::bigint,
    sum(m.completed)::bigint, sum(m.evicted)::bigint, sum(m.retention_steps)::bigint, sum(m.lag_count)::bigint,
    sum(m.lag_sum_ms)::bigint, max(m.lag_max_ms)::bigint, max(m.parked)::bigint,
    sum(m.conflated)::bigint
from rows m
where m.name is not null
group by 1, 2, 3
order by 1 desc, 2, 3
