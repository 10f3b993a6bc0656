-- SetDelay, under lock_state.sql. A longer delay $1 also applies to marked objects, which it locks.
-- scans object: the new delay applies to all marked objects
with extended as (
  update waggle.object set delete_after = marked_at + $1::interval
  where delete_after is not null and delete_after < marked_at + $1::interval
)
update waggle.object_state set delete_delay = $1::interval
