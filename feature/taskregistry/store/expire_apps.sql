-- ExpireShared: for one app that has none of the queues with the suffixes $1, deletes up to $2 overrides, and with the last its own row.
-- It returns the number of deleted rows. Skips locked apps.
-- scans limit_app: it has one row for each app with a limit
with gone as materialized (
  select a.id from waggle.limit_app a
  where not exists (
    select from unnest($1::text[]) as p (suffix)
    cross join lateral (
      select from waggle.queue q where q.tenant = any (array[a.tenant]) and q.name = a.name || '.' || p.suffix order by q.tenant limit 1) q
    offset 0)
  limit 1 for no key update skip locked
), overrides as (
  delete from waggle.limit_override
  where ctid = any (array(select o.ctid from waggle.limit_override o where o.app_id = (select id from gone) and o.version > 0
                          order by o.version limit $2))
  returning 1
), emptied as (
  delete from waggle.limit_app where id = (select id from gone) and (select count(*) from overrides) < $2 returning 1
), counted as (
  update waggle.limit_app set overrides = overrides - $2, version = version + 1
  where id = (select id from gone) and (select count(*) from overrides) = $2
)
select (select count(*) from overrides) + (select count(*) from emptied)
