delete from "outbox" where "id" = any("ids") and "state" = 'processing' and "claim_token" = $2
