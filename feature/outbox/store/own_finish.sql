-- The coalesce keeps the plan on the ID index; see own_claim.sql.
update "outbox" set "state" = $3, "last_error" = nullif($4, ''), "claim_token" = null, "lease_expires_at" = null, "updated_at" = now()
where "id" = any("ids") and coalesce("state" = 'processing', false) and "claim_token" = $2
