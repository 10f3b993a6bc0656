-- Expire: removes up to $1 expired rows. Skips locked ones.
-- $2 and the result are those of package sweep.
with deleted as (
  delete from waggle.source_key
  where ctid = any (array(
    select ctid from waggle.source_key
    where expires_at >= coalesce(($2::jsonb ->> 'source_key')::timestamptz, '-infinity') and expires_at <= now()
    order by expires_at limit $1 for update skip locked))
  returning expires_at
)
select 'source_key', count(*), to_jsonb(max(expires_at)) from deleted
