-- Records: whether queue $1 has dead letters with metadata. Their first byte is zero. Locks nothing.
select exists (select from waggle.dead_letter where queue_id = $1 and substring(payload for 1) = '\x00'::bytea)
