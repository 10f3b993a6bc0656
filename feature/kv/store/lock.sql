-- Lock: locks the keys in sorted order. A missing key gets a placeholder with version 0, which write.sql replaces or removes
-- before the commit. A conflicting row is locked although the condition prevents its update.
insert into waggle.kv (tenant, namespace, key, value, version, updated_at)
select tenant, namespace, key, '', 0, now()
from unnest($1::uuid[], $2::text[], $3::text[]) as k(tenant, namespace, key)
order by tenant, namespace collate "C", key collate "C"
on conflict (tenant, namespace, key) do update set version = 0 where false
