-- Which server a connection has reached, and what became of transaction $1 there (askServer): committed, aborted, in progress; an error
-- if its id was never given. Another server than $2 is not asked: its ids are of other transactions. Null asks for none.
-- A change of identifier or timeline means failover or restore, and empties every cache. The two columns after them change with a
-- crash (life).
select s.system_identifier::text, left(pg_walfile_name(pg_current_wal_lsn()), 8),
       (select coalesce(extract(epoch from w.stats_reset)::text, '') from pg_stat_bgwriter w),
       concat(extract(epoch from pg_postmaster_start_time()), ' ', pg_last_wal_replay_lsn()),
       case when s.system_identifier::text = $2::text then pg_xact_status($1::text::xid8) end
from pg_control_system() s
