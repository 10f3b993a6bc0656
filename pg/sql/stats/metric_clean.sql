-- CleanMetrics: deletes up to $2 rows of each kind: sums of hours that are older than $1 seconds, minutes that are older than $3. Locks them.
with old as (
  select 1 as minutes, clock_timestamp() - make_interval(secs => $3::float8) as before
  union all
  select 60, clock_timestamp() - make_interval(secs => $1::float8)
), queues as (
  delete from waggle.queue_metric m using old cross join lateral (
    select o.bucket, o.queue_id, o.broker from waggle.queue_metric o
    where o.minutes = old.minutes and o.bucket < old.before order by o.bucket limit $2::int
  ) o
  where m.minutes = old.minutes and m.bucket = o.bucket and m.queue_id = o.queue_id and m.broker = o.broker
  returning 1
), brokers as (
  delete from waggle.broker_metric m using old cross join lateral (
    select o.bucket, o.broker from waggle.broker_metric o
    where o.minutes = old.minutes and o.bucket < old.before order by o.bucket limit $2::int
  ) o
  where m.minutes = old.minutes and m.bucket = o.bucket and m.broker = o.broker
  returning 1
)
select (select count(*) from queues) + (select count(*) from brokers)
