-- ListWorkers: up to $1 user agents of waggle's SDKs, with the number of connected workers and the host of one.
-- scans group_worker: a plan checks the whole installation
-- scans idle_period: a plan checks the whole installation
select client, count(distinct digest), min(host)
from (
  select client, digest, host from waggle.group_worker where expires_at > now()
  union all
  select p.client, p.digest, p.host from waggle.idle_period p
  cross join lateral (select from waggle.idle_run r where r.id = p.run and r.expires_at > now() limit 1) r
  where p.until = 'infinity'
) w
where client ~ '^waggle-(go|python|typescript)(/|$)'
group by client order by client limit $1::int
