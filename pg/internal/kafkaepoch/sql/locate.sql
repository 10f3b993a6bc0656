-- locate: the server's start time, the OIDs of the database and of the table (0 if it is missing), and whether this role may use
-- the table. Locks nothing.
select extract(epoch from pg_postmaster_start_time())::text, d.oid::bigint, coalesce(t.id::bigint, 0),
       coalesce(has_table_privilege(t.id, 'select') and has_table_privilege(t.id, 'insert')
                and has_table_privilege(t.id, 'update'), false)
from pg_database d, (select to_regclass('waggle.kafka_epoch')::oid as id) t
where d.datname = current_database()
