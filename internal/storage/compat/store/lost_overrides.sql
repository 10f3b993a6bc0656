-- Probe: the limits, as APP.NAME, with a hold that has not ended if $2 is true, and otherwise with an override.
-- scans limit_override: a probe checks the whole installation
select a.tenant, '', a.name || '.' || o.name, '{}'::text[], count(*) over ()
from (
  select distinct app_id, name from (
    select app_id, name from waggle.limit_override
    where case when $2::boolean then held_until > now() else concurrency > 0 or rate > 0 end
    limit 1000
  ) o
) o
cross join lateral (select a.tenant, a.name from waggle.limit_app a where a.id = o.app_id limit 1) a
order by 1, 3 limit $1::int
