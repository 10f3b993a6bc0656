-- FindLeaderBackend, for brokers whose mesh misses a peer. Which backend the leader row names, the age of its last stamp,
-- and how long this server has waited for its next statement, in seconds by this server's clock. No row when nobody leads,
-- or when the leader's role cannot see its own session. A stamp in the future, from before the clock was set back, counts
-- from now on; only then is its row locked. A wait that began in the future counts as a day.
with early as (
  update waggle.leader_seen set seen_at = clock_timestamp()
  where ctid = any (array(
    select ctid from waggle.leader_seen where seen_at > clock_timestamp() for no key update skip locked))
)
select l.epoch, l.start_id, l.name, l.pid, l.backend_start,
       extract(epoch from clock_timestamp() - s.seen_at)::float8 as unseen,
       coalesce((
         select case when a.state_change > clock_timestamp() then 86400
                     else extract(epoch from clock_timestamp() - a.state_change) end
         from pg_stat_activity a
         where a.pid = l.pid and a.backend_start = l.backend_start and a.wait_event = 'ClientRead'), 0)::float8 as idle,
       coalesce((select b.system_knows from waggle.broker b where b.start_id = l.start_id), 0) as system_knows
from waggle.leader l join waggle.leader_seen s on s.epoch = l.epoch
where l.start_id is not null and l.backend_start is not null
