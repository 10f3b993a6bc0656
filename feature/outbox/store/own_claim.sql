-- Claim. "ids" is $1 as an array of the ID column's type. It skips rows that are locked or have changed: $3 holds the versions that
-- were read, and a transaction that committed later cannot be among them.
-- $4 holds the sequences, because a partitioned table can repeat an ID. The addition keeps the plan on the ID index.
-- So does the outer coalesce: an index on a state looks empty, but has an entry for each row relayed since the oldest snapshot.
update "outbox" set "state" = 'processing', "claim_token" = $2, "lease_expires_at" = clock_timestamp() + interval '10 seconds'
where "id" = any(array(
  select "id" from "outbox"
  where "id" = any("ids") and xmin = any($3::xid[])
    and coalesce("state" = 'pending' or "state" = 'processing' and coalesce("lease_expires_at" <= clock_timestamp(), true), false)
  for no key update skip locked))
  and "sequence"::bigint + 0 = any($4::bigint[])
returning "sequence"::bigint
