-- Fenced.CleanTraces: deletes traces older than $1 s with their names, oldest first, at most $2; one that another run
-- is deleting is skipped. Locks the rows that it deletes. $3 and the result are those of package sweep.
with old as materialized (
  select t.ctid as place, t.id, t.tenant, t.names, t.created_at from waggle.trace t
  where t.created_at >= coalesce(($3::jsonb ->> 'trace')::timestamptz, '-infinity') and t.created_at < now() - make_interval(secs => $1)
  order by t.created_at limit $2 for update skip locked
), names as (
  delete from waggle.trace_name
  where ctid = any (array(
    select n.ctid from old o, unnest(o.names) as listed (name),
    lateral (select n.ctid from waggle.trace_name n
             where n.tenant = o.tenant and n.name = listed.name and n.created_at = o.created_at and n.trace_id = o.id limit 1) n))
), deleted as (
  delete from waggle.trace where ctid = any (array(select place from old)) returning created_at
)
select 'trace', count(*), to_jsonb(max(created_at)) from deleted
