-- Examination.Locks: who holds a lock on a waggle table that keeps brokers from writing to it, or waits for one, so that everybody
-- else waits behind it; the oldest transaction first.
-- Names of other roles' sessions may be hidden. Reads the catalogue only, and so waits for none of these locks.
select l.pid, coalesce(a.usename, '?')::text, coalesce(a.application_name, '?'), coalesce(a.state, '?'), c.relname::text, l.mode, not l.granted,
  coalesce(extract(epoch from clock_timestamp() - a.xact_start), 0)::float8 as seconds
from pg_locks l
join pg_database d on d.oid = l.database and d.datname = current_database()
join pg_class c on c.oid = l.relation and c.relkind = 'r'
join pg_namespace n on n.oid = c.relnamespace and n.nspname = 'waggle'
left join pg_stat_activity a on a.pid = l.pid
where l.mode in ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
order by seconds desc, c.relname
limit 5
