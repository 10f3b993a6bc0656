-- ExpireShared: deletes up to $1 rows of limit_log that are no longer needed. $2 and the result are those of package sweep. Skips locked rows.
with deleted as (
  delete from waggle.limit_log
  where ctid = any (array(
    select l.ctid from waggle.limit_log l
    where l.full_at >= coalesce(($2::jsonb ->> 'usage')::timestamptz, '-infinity') and l.full_at < now()
    order by l.full_at limit $1 for update skip locked))
  returning full_at
)
select 'usage', count(*), to_jsonb(max(full_at)) from deleted
