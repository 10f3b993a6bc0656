-- RollUpMetrics: the lowest queue of the hour $1 that is to be summed up, after those that metric_summed_write.sql tells of, and the highest, null
-- when none has minutes. Locks nothing.
select greatest(min(l.queue_id), (
    select (s.value ->> 'queue')::bigint + 1 from waggle.setting s
    where s.name = 'metrics_summed' and (s.value ->> 'hour')::timestamptz = $1::timestamptz)), max(h.queue_id)
from generate_series(0, 59) n
cross join lateral (
  select m.queue_id from waggle.queue_metric m
  where m.minutes = 1 and m.bucket = $1::timestamptz + make_interval(mins => n) order by m.queue_id, m.broker limit 1
) l
cross join lateral (
  select m.queue_id from waggle.queue_metric m
  where m.minutes = 1 and m.bucket = $1::timestamptz + make_interval(mins => n) order by m.queue_id desc, m.broker desc limit 1
) h
