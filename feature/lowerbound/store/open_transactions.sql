-- OpenTransactions: the other transactions in this database, and whether each has locked a table that the writers of timers and
-- schedules lock. Every role sees these columns. The statement's timestamp precedes the read of pg_locks. Locks nothing.
select statement_timestamp(), coalesce(jsonb_object_agg(t.id, t.writes), '{}')
from (
  select concat(l.pid, ' ', l.virtualtransaction) as id, l.pid,
         bool_or(l.mode in ('RowShareLock', 'RowExclusiveLock') and l.relation in (
           'waggle.queue'::regclass, 'waggle.partition'::regclass, 'waggle.kv'::regclass, 'waggle.schedule'::regclass,
           'waggle.timer'::regclass)) is true as writes
  from pg_locks l
  where l.pid <> pg_backend_pid()
  group by l.pid, l.virtualtransaction
  having bool_or(l.locktype = 'virtualxid')
) t
where (select a.datid from pg_stat_get_activity(t.pid) a) = (select a.datid from pg_stat_get_activity(pg_backend_pid()) a)
