update "outbox" set "state" = $3, "last_error" = nullif($4, ''), "claim_token" = null, "lease_expires_at" = null, "updated_at" = now()
where "id" = any("ids") and "state" = 'processing' and "claim_token" = $2
