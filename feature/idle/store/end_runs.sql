-- Expire: ends up to $1 open periods of a run that has expired, or is from before the clock was set back. It deletes the run with its
-- last periods, and counts both. Locks the run, skipping locked ones, and then its periods.
-- scans idle_run: it has two rows for each broker
with run as materialized (
  select id, least(seen_at, now()) as until from waggle.idle_run
  where expires_at < now() or seen_at > clock_timestamp()
  limit 1 for update skip locked
), ended as (
  update waggle.idle_period p
  set until = (select until from run), brief = p.group_name <> '' or (select until from run) < p.since + interval '1 hour'
  where p.ctid = any (array(
    select o.ctid from run r
    cross join lateral (
      -- As text, the run is not looked up in the primary key, which also has all its ended periods.
      select o.ctid from waggle.idle_period o
      where o.parked >= 0 and not o.brief and o.until >= 'infinity' and o.run::text = r.id::text order by o.until limit $1::int
    ) o))
  returning 1
), deleted as (
  delete from waggle.idle_run where id = (select id from run) and (select count(*) from ended) < $1 returning 1
)
select from ended union all select from deleted
