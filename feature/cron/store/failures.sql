-- Failures: for the schedules $2 of tenant $1 that have failed ticks, their number up to $3, and the newest error unless a
-- later tick has fired. See prune.sql for the keys of ticks. Locks nothing.
select s.name, count(*),
  case when exists (
    select from waggle.timer t
    where t.tenant = s.tenant and t.queue = s.queue
      and t.timer_key = 'schedule:' || s.name || to_char(s.last_at at time zone 'UTC', ':YYYY-MM-DD"T"HH24:MI:SS"Z"'))
  then (array_agg(failed.last_error order by failed.timer_key desc))[1] else '' end
from (select distinct unnest($2::text[]) as name) listed,
lateral (select * from waggle.schedule s where s.tenant = $1 and s.name = listed.name limit 1) s,
lateral (
  select timer_key, last_error from waggle.timer t
  where t.tenant = s.tenant and t.queue = s.queue and t.last_error is not null
    and t.timer_key >= 'schedule:' || s.name || ':0' and t.timer_key < 'schedule:' || s.name || '::'
    and length(t.timer_key) = length(s.name) + 30
  order by timer_key desc limit $3) failed
group by s.tenant, s.name, s.queue, s.last_at
