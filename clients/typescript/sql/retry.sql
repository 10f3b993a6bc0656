-- Records the error $3 and retries the row after $4 milliseconds.
-- $1 is the ID and $2 the token. If no row is updated, the claim is lost.
-- To maintain updated_at in a table that has it, delete the three characters that begin its line.
update "inbox" set
  --+ "updated_at" = clock_timestamp(),
  "state" = 'pending', "attempt" = "attempt" + 1, "last_error" = $3, "claim_token" = null, "lease_expires_at" = null,
  "scheduled_at" = clock_timestamp() + $4::bigint * interval '1 millisecond'
where "id" = $1 and ("state" = 'processing') is true and "claim_token" = $2 and "lease_expires_at" > clock_timestamp()
