-- AnyEncrypted: whether one of the queues with the tenants $1 and names $2 requires encryption. Locks nothing.
select exists (
  select from unnest($1::uuid[], $2::text[]) as n (tenant, name),
  lateral (select options from waggle.queue q where q.tenant = any (array[n.tenant]) and q.name = n.name order by q.tenant limit 1) q
  where q.options @> '{"encryptionEnabled": true}')
