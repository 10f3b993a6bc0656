-- Expire: deletes flows that ended a week ago and their jobs, until that makes $1 rows. $2 and the result are those of package
-- sweep. Skips locked flows.
with due as materialized (
  select f.ctid as place, f.ref, f.ended_at, 1 + (select sum(size) from unnest(f.stage_sizes) size) as size
  from waggle.flow f
  where f.ended_at >= coalesce(($2::jsonb ->> 'flows')::timestamptz, '-infinity') and f.ended_at <= now() - interval '7 days'
  order by f.ended_at limit $1::int for update of f skip locked
), flows as (
  delete from waggle.flow
  where ctid = any (array(
    select place from (select place, sum(size) over (order by ended_at, ref) - size as before from due) d where before < $1::int))
  returning ref, ended_at
), jobs as (
  delete from waggle.flow_job
  where ctid = any (array(
    select j.ctid from flows f cross join lateral (select j.ctid from waggle.flow_job j where j.flow = f.ref offset 0) j))
  returning 1
)
select 'flows', count(*) + (select count(*) from jobs), to_jsonb(max(ended_at)) from flows
