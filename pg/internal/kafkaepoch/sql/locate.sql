-- locate: the server's start time, and whether the table exists and this role may use it. Locks nothing.
select extract(epoch from pg_postmaster_start_time())::text,
       coalesce(has_table_privilege(t.id, 'select') and has_table_privilege(t.id, 'insert')
                and has_table_privilege(t.id, 'update'), false)
from (select to_regclass('waggle.kafka_epoch')::oid as id) t
