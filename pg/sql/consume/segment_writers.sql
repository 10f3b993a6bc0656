-- readWriters: the open transactions that write segments. Every insert, of any release, takes this table lock before it reads
-- the clock and holds it until its rows are visible. Every role sees all of pg_locks, whereas the times in pg_stat_activity may be null.
-- The statement's timestamp precedes the read of pg_locks. Without writers, returns one row with an empty ID. Locks nothing.
select statement_timestamp(), pg_postmaster_start_time(), coalesce(w.id, ''), w.xact_start,
       coalesce(w.backend_start, pg_postmaster_start_time())
from (select) always
left join (
  select concat(l.pid, ' ', l.virtualtransaction) as id, a.xact_start, a.backend_start
  from pg_locks l
  left join lateral pg_stat_get_activity(coalesce(l.pid, 0)) a on true
  where l.locktype = 'relation' and l.relation = 'waggle.segment'::regclass and l.mode = 'RowExclusiveLock' and l.granted
    and l.database = (select d.oid from pg_database d where d.datname = current_database())
) w on true
