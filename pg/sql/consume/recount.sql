-- Recount, after the write that released the lease: only the next message counts as delivered, once for each of its failures. It is at
-- offset $2 if filtered or removed records come before it. The caller holds the cursor.
update waggle.cursor set attempt_offset = greatest(committed + 1, $2), attempt = retry
where ctid = (select n.ctid from waggle.cursor n where n.id >= $1 and n.id <= $1 order by n.id desc limit 1)
