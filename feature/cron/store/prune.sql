-- Prune: removes failed ticks of the schedules with the tenants $1, names $2 and queues $3, except for the newest $4 dead ones
-- and the newest $5 that are still retried. Looks at up to $6 per schedule. The key of a tick is 'schedule:NAME:' and a time of
-- 20 characters, so the length excludes schedules whose names are longer. Runs after the schedule locks and skips locked timers.
-- The due ticks of a full queue count as retried, unless $5 is 0: those of a deleted schedule still fire.
with schedules as materialized (
  select s.*, (select q.options -> 'fullAt' >= q.options -> 'maxBytes' from waggle.queue q
               where q.tenant = any (array[s.tenant]) and q.name = s.queue order by q.tenant limit 1) and $5::int > 0 as is_full
  from unnest($1::uuid[], $2::text[], $3::text[], $4::int[]) as s (tenant, name, queue, dead_kept)
), failed as (
  select s.tenant, s.queue, s.is_full, t.timer_key, case when t.dead then s.dead_kept else $5::int end as kept,
    row_number() over (partition by s.tenant, s.name, t.dead order by t.timer_key desc) as place
  from schedules s,
  lateral (
    select timer_key, due_at is null as dead from waggle.timer t
    where t.tenant = s.tenant and t.queue = s.queue and (t.last_error is not null or s.is_full and t.due_at <= clock_timestamp())
      and t.timer_key >= 'schedule:' || s.name || ':0' and t.timer_key < 'schedule:' || s.name || '::'
      and length(t.timer_key) = length(s.name) + 30
    order by timer_key desc limit $6) t
)
delete from waggle.timer
where ctid = any(array(
  select t.ctid
  from failed f,
  lateral (
    select ctid from waggle.timer
    where (tenant, queue, timer_key) = (f.tenant, f.queue, f.timer_key) and (last_error is not null or f.is_full)
    for update skip locked) t
  where f.place > f.kept))
