-- Expire: deletes at most $2 entries that are older than $1 s. Locks them, and skips those that another run has locked.
-- $3 and the result are those of package sweep.
with deleted as (
  delete from waggle.audit_entry
  where ctid = any (array(
    select ctid from waggle.audit_entry
    where recorded_at >= coalesce(($3::jsonb ->> 'audit_entry')::timestamptz, '-infinity') and recorded_at < now() - make_interval(secs => $1)
    order by recorded_at limit $2 for update skip locked))
  returning recorded_at
)
select 'audit_entry', count(*), to_jsonb(max(recorded_at)) from deleted
