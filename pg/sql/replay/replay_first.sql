-- AckTx.firstReplay, under the cursor's lock: the first two replays of group $2 in partition $1 from ID $6 on, whether each can be
-- leased now, and whether it is the partition's first. A lease needs cursor $3 to be free or to hold lease $4. The payload comes only
-- with $5. Locks both replays, so that later statements can address them by ctid.
select r.id, r.record_offset, r.message_id, r.transaction_id, coalesce(r.producer_sub, ''),
       case when $5::boolean and r.due_at is not null then r.payload end,
       r.sealed, r.pushed_at, coalesce(r.lease, '00000000-0000-0000-0000-000000000000'), r.attempts, r.failures, r.expiries,
       coalesce(r.due_at <= clock_timestamp() and (
         select c.lease is null or c.lease = $4 or c.lease_expires_at <= clock_timestamp()
         from waggle.cursor c where c.id between $3 and $3 order by c.id desc limit 1), false),
       r.due_at is not null
from waggle.replay r
where r.partition_id = any (array[$1::bigint]) and r.group_name = $2 and r.id >= $6
order by r.partition_id, r.id limit 2
for no key update
