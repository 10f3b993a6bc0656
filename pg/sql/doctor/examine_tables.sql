-- Examination.Tables: rows, dead rows and updates of the tables, as the statistics count them. Waits for exclusive
-- locks on the tables.
select c.relname::text, pg_indexes_size(c.oid), s.n_live_tup, s.n_dead_tup, s.n_tup_upd, s.n_tup_hot_upd,
  coalesce(c.reloptions::text, '') similar to '%autovacuum_enabled=(off|false|0|no)%' as off
from pg_class c join pg_namespace n on n.oid = c.relnamespace join pg_stat_user_tables s on s.relid = c.oid
where n.nspname = 'waggle'
order by c.relname
