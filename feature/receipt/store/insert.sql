-- InsertAtCommit: stores the receipts $2 of the reserved tenant $1 for $4 seconds. It is the last write of its transaction,
-- waits for a concurrent insert of a name, and fails if one exists.
insert into waggle.kv (tenant, namespace, key, value, version, expires_at, updated_at)
select $1, 'request IDs', key, value, 1, statement_timestamp() + make_interval(secs => $4), statement_timestamp()
from unnest($2::text[], $3::bytea[]) as r(key, value)
