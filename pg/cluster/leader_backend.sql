-- DB.LeaderBackend, for brokers whose mesh has given somebody up. Which backend the leader row names, and for how many
-- seconds its leader has not stamped itself, by this server's clock. No row when nobody leads, or when the leader's role
-- cannot see its own session. A stamp in the future, from before the clock was set back, counts from now on; only then is
-- its row locked.
with early as (
  update waggle.leader_seen set seen_at = clock_timestamp()
  where ctid = any (array(
    select ctid from waggle.leader_seen where seen_at > clock_timestamp() for no key update skip locked))
)
select l.epoch, l.start_id, l.name, l.pid, l.backend_start,
       extract(epoch from clock_timestamp() - s.seen_at)::float8 as unseen
from waggle.leader l join waggle.leader_seen s on s.epoch = l.epoch
where l.start_id is not null and l.backend_start is not null
