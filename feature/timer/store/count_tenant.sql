-- CountTenant: a tenant's timers, without up to $2 failed ticks of each schedule. See cron/store/prune.sql for the keys of
-- ticks. Locks nothing.
select (select count(*) from waggle.timer where tenant = $1) - count(*)
from waggle.schedule s,
lateral (
  select from waggle.timer t
  where t.tenant = s.tenant and t.queue = s.queue and t.last_error is not null
    and t.timer_key >= 'schedule:' || s.name || ':0' and t.timer_key < 'schedule:' || s.name || '::'
    and length(t.timer_key) = length(s.name) + 30
  limit $2) failed
where s.tenant = $1
