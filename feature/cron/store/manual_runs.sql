-- ManualRuns: for those of the schedules $2 of tenant $1 that were run on request, the last such time. A run before a
-- deletion belongs to an earlier schedule of that name, and one with another outcome may not have been committed. Locks nothing.
select s.name, e.recorded_at
from unnest($2::text[]) as s (name)
cross join lateral (
  select e.action, e.recorded_at from waggle.audit_entry e
  where e.tenant = $1 and e.target = s.name and e.action in ('schedule.run', 'schedule.delete') and e.outcome = 'done'
  order by e.recorded_at desc limit 1) e
where e.action = 'schedule.run'
