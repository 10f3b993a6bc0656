-- DeleteQueue: remembers the name of queue $1 if it has ever been encrypted, for inherits_encryption.sql. Locks that
-- setting, after the queue.
insert into waggle.setting (name, value)
select 'deleted_encrypted:' || tenant || ':' || name, jsonb_build_object('tenant', tenant, 'queue', name)
from waggle.queue
where id = $1 and (options @> '{"encryptionEnabled": true}' or options @> '{"everEncrypted": true}')
on conflict (name) do update set changed_at = clock_timestamp()
