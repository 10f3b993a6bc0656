-- Write: stores the rows, and removes those with version 0. The caller has locked them.
with changed as (
  select * from unnest($1::uuid[], $2::text[], $3::text[], $4::bytea[], $5::bigint[], $6::timestamptz[], $7::timestamptz[])
    as c(tenant, namespace, key, value, version, expires_at, updated_at)
), removed as (
  delete from waggle.kv
  where ctid = any(array(
    select (select ctid from waggle.kv where (tenant, namespace, key) = (c.tenant, c.namespace, c.key)) from changed c where c.version = 0))
)
insert into waggle.kv (tenant, namespace, key, value, version, expires_at, updated_at)
select * from changed where version <> 0
on conflict (tenant, namespace, key) do update
set value = excluded.value, version = excluded.version, expires_at = excluded.expires_at, updated_at = excluded.updated_at
