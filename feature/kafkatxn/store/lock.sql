-- Lock, before any other lock: takes the advisory locks of the transactional IDs $1 in order, shared if $2. Unlike row locks, they are
-- granted in order of arrival, so a busy producer cannot hold up the one that fences it.
select case when $2::boolean then pg_advisory_xact_lock_shared(k.key) else pg_advisory_xact_lock(k.key) end
from (
  select distinct hashtextextended(id::text, 'waggle.kafka_transaction'::regclass::oid::bigint) as key
  from unnest($1::uuid[]) as id order by 1
) k
