-- InheritEncryption: those of the queues $1 whose origin, tenant $2 and name $3, is an encrypted queue that was deleted,
-- or another queue that has ever been encrypted. Locks nothing.
select distinct o.heir
from unnest($1::bigint[], $2::uuid[], $3::text[]) as o (heir, tenant, name)
where (select true from waggle.setting s where s.name = 'deleted_encrypted:' || o.tenant || ':' || o.name)
  or (
    select true from waggle.queue q
    where q.tenant = o.tenant and q.name = o.name and q.id <> o.heir
      and (q.options @> '{"encryptionEnabled": true}' or q.options @> '{"everEncrypted": true}'))
