-- The coalesce keeps the plan on the ID index; see own_claim.sql.
delete from "outbox" where "id" = any("ids") and coalesce("state" = 'processing', false) and "claim_token" = $2
