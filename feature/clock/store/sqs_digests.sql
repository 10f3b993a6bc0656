-- Repair: ends the deduplication windows of SQS FIFO queues that lie further ahead than a window is long.
-- scans sqs_digest: it runs only after the clock was set back, when any row may be affected
with ahead as materialized (
  select d.queue_id, d.digest, d.expires_at, $1::timestamptz + w.length as ends
  from waggle.sqs_digest d
  cross join lateral (select q.options from waggle.queue q where q.id = d.queue_id limit 1) q
  cross join lateral (
    select make_interval(secs => case when jsonb_typeof(q.options -> 'dedupWindowSeconds') = 'number'
                                      then (q.options ->> 'dedupWindowSeconds')::float8 else 3600 end) as length
  ) w
  where d.expires_at > clock_timestamp() + w.length
), ended as (
  update waggle.sqs_digest set expires_at = now()
  where ctid = any (array(
    select d.ctid from ahead a
    cross join lateral (
      select d.ctid from waggle.sqs_digest d
      where d.queue_id = a.queue_id and d.digest = a.digest and d.expires_at = a.expires_at for no key update skip locked
    ) d
    where a.ends <= now() limit 20000))
)
select min(ends) from ahead
