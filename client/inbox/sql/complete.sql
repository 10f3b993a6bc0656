-- Completes a row. Run it last in the transaction of the work, and roll that back if the claim is lost.
-- $1 is the ID and $2 the token. If no row is updated, the claim is lost.
-- To maintain updated_at in a table that has it, delete the three characters that begin its line.
update "inbox" set
  --+ "updated_at" = clock_timestamp(),
  "state" = 'processed', "processed_at" = clock_timestamp(), "claim_token" = null, "lease_expires_at" = null
where "id" = $1 and ("state" = 'processing') is true and "claim_token" = $2 and "lease_expires_at" > clock_timestamp()
