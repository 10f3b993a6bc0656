-- Receive: stores an inbox row unless its source has the key already. A row with an error $7 is dead.
-- The parts in braces depend on the table's layout.
insert into "inbox" ({unfilled columns} "source", "idempotency_key", "aggregate_id", "event_type", "payload", "headers",
  "last_error", "state", "consumption", "created_at")
select {unfilled values} $1, $2, nullif($3, '')::{aggregate type}, nullif($4, ''), $5::text::jsonb, $6::jsonb,
  nullif($7, ''), case when $7 = '' then 'pending' else 'dead' end, 'pull', clock_timestamp()
-- The sender is acknowledged after this commit, so it must be on disk.
from set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true)
-- A duplicate locks the original, which makes this commit wait for the synchronous standbys too.
on conflict ("source", "idempotency_key") do update set "last_error" = null where false
