-- Claim. "ids" is $1 as an array of the ID column's type.
update "outbox" set "state" = 'processing', "claim_token" = $2, "lease_expires_at" = clock_timestamp() + interval '10 seconds'
where "id" = any("ids") and ("state" = 'pending' or "state" = 'processing' and coalesce("lease_expires_at" <= clock_timestamp(), true))
