-- AckTx.firstReplay, under the cursor's lock: the first replay of group $2 in partition $1, and whether it can be leased now, which
-- needs cursor $3 to be free or to hold lease $4. The payload comes only with $5.
select r.id, r.record_offset, r.message_id, r.transaction_id, coalesce(r.producer_sub, ''), case when $5::boolean then r.payload end,
       r.sealed, r.pushed_at, coalesce(r.lease, '00000000-0000-0000-0000-000000000000'), r.attempts, r.failures, r.expiries,
       coalesce(r.due_at <= clock_timestamp() and (c.lease is null or c.lease = $4 or c.lease_expires_at <= clock_timestamp()), false)
from waggle.replay r, waggle.cursor c
where r.partition_id = $1 and r.group_name = $2 and c.id = $3
order by r.id limit 1
