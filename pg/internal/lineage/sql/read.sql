-- Read: the mark, or no row while the table is empty. Locks the table against a drop.
select (select d.oid::bigint from pg_database d where d.datname = current_database()),
       s.tableoid::bigint, s.xmin::text::bigint, (extract(epoch from pg_postmaster_start_time()) * 1000000)::bigint
from waggle.schema_step s
where s.scope = 'system' and s.version = 1
