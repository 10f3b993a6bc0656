-- CleanMetrics: deletes up to $3 rows of each kind: sums of hours that are older than $1 seconds, minutes that are older than $2.
-- $4 and the result are those of package sweep. Locks the rows that it deletes.
with old as materialized (
  select 1 as minutes, now() - make_interval(secs => $2::float8) as before
  union all
  select 60, now() - make_interval(secs => $1::float8)
), queues as (
  delete from waggle.queue_metric
  where ctid = any (array(
    select o.ctid from old cross join lateral (
      select o.ctid from waggle.queue_metric o
      where o.minutes = old.minutes and o.bucket < old.before
        and o.bucket >= coalesce(($4::jsonb ->> ('queues' || old.minutes))::timestamptz, '-infinity')
      order by o.bucket limit $3::int
    ) o))
  returning 'queues' || minutes as kind, bucket
), brokers as (
  delete from waggle.broker_metric
  where ctid = any (array(
    select o.ctid from old cross join lateral (
      select o.ctid from waggle.broker_metric o
      where o.minutes = old.minutes and o.bucket < old.before
        and o.bucket >= coalesce(($4::jsonb ->> ('brokers' || old.minutes))::timestamptz, '-infinity')
      order by o.bucket limit $3::int
    ) o))
  returning 'brokers' || minutes as kind, bucket
)
select kind, count(*), to_jsonb(max(bucket)) from (select * from queues union all select * from brokers) deleted group by kind
