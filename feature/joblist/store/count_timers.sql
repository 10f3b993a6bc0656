-- CountTimers: the timers of tenant $1's queues $2, up to $3. Locks nothing.
select count(*) from (
  select from unnest($2::text[]) as q (name)
  cross join lateral (select from waggle.timer t where t.tenant = $1 and t.queue = q.name order by t.timer_key limit $3::int) t
  limit $3::int
) counted
