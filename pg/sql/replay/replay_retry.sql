-- AckTx.RetryReplay, under the cursor's lock: replay $1 has had $2 deliveries and $3 failures, and is due in $4 ms.
update waggle.replay
set lease = null, attempts = $2, failures = $3, due_at = clock_timestamp() + $4::bigint * interval '1 millisecond', stamp = clock_timestamp()
where ctid = (select n.ctid from waggle.replay n where n.id between $1 and $1 order by n.id desc limit 1)
