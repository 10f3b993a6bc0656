-- checkGroupSettings: the first $1 groups that step 16's down migration refuses, each with the number of all of them. No locks.
-- to_jsonb lets it run without that step's columns.
-- scans consumer_group: a migration command checks the whole installation
select q.tenant, q.name, g.name, g.id < 0, s.paused, s.limited, s.filtered, count(*) over ()
from waggle.consumer_group g
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = g.queue_id limit 1) q
cross join lateral (
  select coalesce(to_jsonb(g) -> 'paused' = 'true', false) as paused,
         coalesce((to_jsonb(g) ->> 'rate_per_second')::float8 > 0, false) as limited,
         coalesce(to_jsonb(g) -> 'topics' <> '[]' or to_jsonb(g) ->> 'filter' <> '', false) as filtered
) s
where g.id < 0 or s.paused or s.limited or s.filtered
order by q.tenant, q.name, g.name
limit $1
