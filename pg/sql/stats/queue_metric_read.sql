-- QueueSeries: sums of the rows of $1 minutes from $2 to $3 in buckets of $4 minutes, of tenant $5 (null: all), queue $6, namespace
-- $7, task $8 and queues $11 where given; by queue if $9 and by broker if $10, else of all. Locks nothing.
-- $12 limits the queues; see grant.Inspectable.
-- A few queues are read through queue_metric_queue. Most queues are cheaper to read in the order of time.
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
  select (select true from waggle.queue order by id offset (select 2 * queues from chosen) limit 1) is null as most
), spans (minutes, low, high) as materialized (
  -- Sums of later hours are of a clock that ran ahead.
  select $1::smallint, $2::timestamptz,
         least($3::timestamptz, case when $1::smallint = 60 then date_trunc('hour', now() - interval '5 minutes') end)
  union all -- what has not been summed up yet, as metric_rolled.sql has it
  select 1, greatest($2::timestamptz, (
    select max(r.bucket) + interval '1 hour' from waggle.queue_metric r
    where r.minutes = 60 and r.bucket < date_trunc('hour', now() - interval '5 minutes'))), $3::timestamptz
  where $1::smallint = 60
), rows as (
  select m.*, (select names from chosen) ->> m.queue_id::text as name
  from spans s
  cross join lateral (
    select * from waggle.queue_metric m
    where (select most from share) and m.minutes = s.minutes and m.bucket >= s.low and m.bucket < s.high
    union all
    select * from waggle.queue_metric m
    where not (select most from share) and m.queue_id = any ((select ids from chosen)::bigint[])
      and m.minutes = s.minutes and m.bucket >= s.low and m.bucket < s.high
    offset 0
  ) m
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
