-- Extends a claim to $3 milliseconds from now.
-- $1 is the ID and $2 the token. If no row is updated, the claim is lost.
update "inbox" set "lease_expires_at" = clock_timestamp() + $3::bigint * interval '1 millisecond'
where "id" = $1 and "state" = 'processing' and "claim_token" = $2 and "lease_expires_at" > clock_timestamp()
