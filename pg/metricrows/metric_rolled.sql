-- RollUpMetrics: the last hour that was summed up, which is done again for rows that came late, and the next one that has minutes.
-- An hour counts as whole five minutes after its end. Sums of later ones are of a time when the clock was ahead, and say nothing of the
-- hours before them. Locks nothing.
with whole as materialized (
  select date_trunc('hour', clock_timestamp() - interval '5 minutes') as high
), last as materialized (
  select greatest((select max(m.bucket) from waggle.queue_metric m where m.minutes = 60 and m.bucket < w.high),
                  (select max(m.bucket) from waggle.broker_metric m where m.minutes = 60 and m.bucket < w.high)) as bucket
  from whole w
), ends as materialized (
  select l.bucket, coalesce(l.bucket + interval '1 hour', '-infinity') as low, w.high
  from last l, whole w
)
select e.bucket, date_trunc('hour', least(
  (select min(m.bucket) from waggle.queue_metric m where m.minutes = 1 and m.bucket >= e.low and m.bucket < e.high),
  (select min(m.bucket) from waggle.broker_metric m where m.minutes = 1 and m.bucket >= e.low and m.bucket < e.high)))
from ends e
