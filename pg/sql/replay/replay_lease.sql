-- AckTx.LeaseReplay, under the cursor's lock: gives replay $1 and cursor $2 the empty lease $3 for $4 seconds. $5 is the replay's new
-- number of expiries, and $6 says that the lease needs a row.
with replay as (
  update waggle.replay set lease = $3, attempts = attempts + 1, expiries = $5, due_at = clock_timestamp()
  where ctid = (select n.ctid from waggle.replay n where n.id between $1 and $1 order by n.id desc limit 1)
), leased as (
  update waggle.cursor set lease = $3, batch_end = committed, lease_expires_at = clock_timestamp() + make_interval(secs => $4), stamp = clock_timestamp()
  where ctid = (select n.ctid from waggle.cursor n where n.id between $2 and $2 order by n.id desc limit 1)
  returning id, lease_expires_at
)
insert into waggle.lease (id, cursor_ids, expires_at) select $3, array[l.id], l.lease_expires_at from leased l where $6::boolean
