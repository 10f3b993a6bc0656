-- askServer: identity.sql for a server that refuses the WAL functions. The start time replaces the timeline: it differs after every
-- failover or restore, and also after a clean restart. A standby is not asked for transaction $1, which it may not have received yet.
select standby, s.system_identifier::text, 'started-' || extract(epoch from pg_postmaster_start_time()),
       (select coalesce(extract(epoch from w.stats_reset)::text, '') from pg_stat_bgwriter w),
       case when not standby and s.system_identifier::text = $2::text then pg_xact_status($1::text::xid8) end
from pg_control_system() s, pg_is_in_recovery() standby
