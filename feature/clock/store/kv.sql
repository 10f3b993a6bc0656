-- Repair: ends the TTLs of keys, and so of locks.
-- scans kv: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.kv set expires_at = $1::timestamptz + (expires_at - updated_at), updated_at = $1
  where ctid = any (array(
    select ctid from waggle.kv
    where updated_at > clock_timestamp() + interval '2 seconds' and expires_at > updated_at
      and $1::timestamptz + (expires_at - updated_at) <= now()
    limit 20000 for no key update skip locked))
)
select min($1::timestamptz + (expires_at - updated_at)) from waggle.kv
where updated_at > clock_timestamp() + interval '2 seconds' and expires_at > updated_at
