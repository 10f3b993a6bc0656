-- Extends a claim to $3 milliseconds from now.
-- $1 is the ID and $2 the token. If no row is updated, the claim is lost.
-- To maintain updated_at in a table that has it, delete the three characters that begin its line.
update "inbox" set
  --+ "updated_at" = clock_timestamp(),
  "lease_expires_at" = clock_timestamp() + $3::bigint * interval '1 millisecond'
where "id" = $1 and ("state" = 'processing') is true and "claim_token" = $2 and "lease_expires_at" > clock_timestamp()
