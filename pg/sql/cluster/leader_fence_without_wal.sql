-- Fenced: leader_fence.sql for a term whose timeline came from identity_without_wal.sql. Locks the leader row FOR SHARE.
-- A CASE would not do: PostgreSQL checks function privileges even in a branch that it does not take.
select case when g.system_floor > $1::int then ('WG0023 system floor ' || g.system_floor)::int end,
       case when g.record_floor > $2::int then ('WG0023 record floor ' || g.record_floor)::int end,
       l.epoch, l.start_id, 'started-' || extract(epoch from pg_postmaster_start_time()) as timeline
from waggle.gate g, waggle.leader l
for share of l
