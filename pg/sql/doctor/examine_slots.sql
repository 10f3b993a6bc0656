-- Examination.WALSlots: replication slots for which the server keeps more of its log than it otherwise would. Locks nothing.
select slot_name::text, active, pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn)::bigint as kept
from pg_replication_slots
where wal_status in ('extended', 'unreserved')
order by kept desc
limit 5
