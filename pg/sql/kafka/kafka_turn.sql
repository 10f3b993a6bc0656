-- AwaitKafkaTurn, before any other lock: takes an advisory lock for the Kafka groups $2 of tenant $1, in order, shared if $3.
-- Shared row locks overtake a waiting exclusive one, so overlapping commits could hold up a rebalance or a seek for ever.
-- The limit protects the server's lock table; the rows' own locks do the fencing.
select case when $3::boolean then pg_advisory_xact_lock_shared(k.key) else pg_advisory_xact_lock(k.key) end
from (
  select hashtextextended($1::uuid::text || name, 'waggle.kafka_group'::regclass::oid::bigint) as key
  from unnest($2::text[]) as name order by 1 limit 64
) k
