-- What the server has counted of each statement so far (database.statements).
select queryid, calls, total_exec_time, rows, wal_bytes::bigint, shared_blks_hit + shared_blks_read, query
from pg_stat_statements
where dbid = (select oid from pg_database where datname = current_database())
