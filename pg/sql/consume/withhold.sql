-- AckTx.Withhold and BundleTx.Withhold, under the cursor's lock and after its lease was released: starts a retry delay of $2 ms.
-- The delay is stored as an empty lease with the nil UUID, so that brokers of every release respect it.
-- There is nothing to wait for if retention or a purge has removed the message.
update waggle.cursor c
set lease = '00000000-0000-0000-0000-000000000000', batch_end = committed, stamp = clock_timestamp(),
    lease_expires_at = clock_timestamp() + $2::bigint * interval '1 millisecond'
where c.ctid = (select n.ctid from waggle.cursor n where n.id >= $1 and n.id <= $1 order by n.id desc limit 1)
  and (select l.live_offset > c.committed + 1 from waggle.log_start l where l.partition_id = c.partition_id) is not true
