-- Statistics.Pass: how far the passes have come, the newest row of touched from $1 on, and whether no earlier row can still
-- commit. An insert takes its table lock before it draws an ID, and pg_locks is read after the snapshot. Locks nothing.
select p.appended, p.walked, p.rounds, coalesce(t.id, 0), t.id is not null and not exists (
  select from pg_locks l
  where l.relation = 'waggle.touched'::regclass and l.mode = 'RowExclusiveLock'
    and l.database = (select d.oid from pg_database d where d.datname = current_database()))
from waggle.statistics_pass p
left join (select t.id from waggle.touched t where t.id >= $1::bigint order by t.id desc limit 1) t on true
