-- Fenced.CleanLeases: forgets at most $2 multi-partition leases that ended more than $1 s ago. Their cursors know by
-- themselves that the lease is over. Ids rise with time, so the oldest stand first. Locks the lease rows, skipping any
-- that somebody is just extending.
-- $3 and the result are those of package sweep.
with deleted as (
  delete from waggle.lease
  where ctid = any (array(
    select ctid from waggle.lease
    where id >= coalesce($3::jsonb ->> 'lease', '00000000-0000-0000-0000-000000000000')::uuid
      and expires_at < now() - make_interval(secs => $1::float8)
    order by id limit $2::int for update skip locked))
  returning id
)
select 'lease', count(*), to_jsonb(max(id::text collate "C")) from deleted
