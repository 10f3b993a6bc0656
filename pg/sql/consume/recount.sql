-- Recount, after the write that released the lease: only the next message counts as delivered, once for each of its failures.
-- The caller holds the cursor.
update waggle.cursor set attempt_offset = committed + 1, attempt = retry where id = $1
