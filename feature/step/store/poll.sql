-- Poll: the work from time $1 on. That is the first $2 pending signals and ended flows that are awaited, and the next deadline of each
-- queue within the interval $3. A last row has the present time. Locks nothing.
-- scans consumer_group: it reads only the groups that have had suspended jobs
(select 'signal', g.stored_at, g.tenant, g.app, g.name, 0::bigint from waggle.signal g
 where g.pending and g.stored_at >= $1 order by g.stored_at limit $2::int)
union all
(select 'flow', f.ended_at, f.tenant, '', f.id, 0 from waggle.flow f
 where f.awaited and f.ended_at >= $1 order by f.ended_at limit $2::int)
union all
select 'deadline', r.wakes_at, q.tenant, '', q.name, g.queue_id
from (select g.queue_id from waggle.consumer_group g where g.suspends order by g.queue_id) g
cross join lateral (
  select r.wakes_at from waggle.replay r
  where r.queue_id = g.queue_id and r.wakes_at >= $1 and r.wakes_at <= statement_timestamp() + $3::interval
    and r.due_at = 'infinity' and r.job is not null
  order by r.wakes_at, r.id limit 1
) r
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = g.queue_id limit 1) q
union all
select 'now', statement_timestamp(), '00000000-0000-0000-0000-000000000000', '', '', 0
