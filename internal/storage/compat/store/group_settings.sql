-- Probe: the groups that the down migration of step 16 refuses, with the kinds of their settings.
-- to_jsonb lets it run without that step's columns.
-- scans consumer_group: a probe checks the whole installation
select q.tenant, q.name, g.name, s.kinds, count(*) over ()
from waggle.consumer_group g
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = g.queue_id limit 1) q
cross join lateral (select to_jsonb(g) as columns offset 0) j
cross join lateral (
  select array_remove(array[
    case when g.id < 0 then 'delivery' end,
    case when (j.columns ->> 'rate_per_second')::float8 > 0 then 'rate' end,
    case when j.columns -> 'topics' <> '[]' or j.columns ->> 'filter' <> '' then 'filter' end,
    case when j.columns -> 'paused' = 'true' then 'pause' end], null) as kinds
) s
where s.kinds <> '{}'
order by q.tenant, q.name, g.name limit $1::int
