-- Reset: makes the rows that replay_lock.sql has locked pending, with the headers $3. The new scheduled_at lets the
-- relay find them below its lower bound.
update "outbox" o
set "state" = 'pending', "headers" = n.waggle_headers::{headers type}, "scheduled_at" = now(), "updated_at" = now(),
  "last_error" = null, "claim_token" = null, "lease_expires_at" = null
from unnest("ids", $2::bigint[], $3::text[]) n (waggle_id, waggle_sequence, waggle_headers)
where o."id" = any("ids") and o."id" = n.waggle_id and o."sequence"::bigint + 0 = n.waggle_sequence
