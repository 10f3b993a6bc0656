-- LeaderSession.TryLock, each try of a campaign. Takes the advisory lock ($1, $2) if it is free and never waits. The
-- lock function stands in a materialized row of its own, so that no plan can call it twice: such locks stack.
-- led: the row names a leader that has stamped itself within $3 ms.
-- spared: the lock is free, and was not asked for because a live broker knows more than this build ($5, $6); never with $4.
-- A broker is live when it was heard within $7 s; one that drains leads no more.
with behind as materialized (
  select not $4::boolean and exists (
    select from waggle.broker b
    where b.left_at is null and not b.draining and b.seen_at > clock_timestamp() - make_interval(secs => $7::float8)
      and (b.system_knows > $5::int or b.record_knows > $6::int)) as yes
), tried as materialized (
  select case when b.yes then false else pg_try_advisory_lock($1::int, $2::int) end as won,
         b.yes and not exists (
           select from pg_locks k join pg_database d on d.oid = k.database and d.datname = current_database()
           where k.locktype = 'advisory' and k.classid = $1::int::oid and k.objid = $2::int::oid and k.objsubid = 2
             and k.granted) as spared
  from behind b
)
select t.won,
       coalesce(l.start_id is not null and s.epoch = l.epoch
                and s.seen_at > clock_timestamp() - make_interval(secs => $3::float8 / 1000), false) as led,
       t.spared
from tried t
left join waggle.leader l on true
left join waggle.leader_seen s on true
