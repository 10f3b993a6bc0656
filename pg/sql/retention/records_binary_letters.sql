-- Records: whether queue $1 has dead letters with a binary payload. They begin with segment's binaryLetterMark. Locks nothing.
select exists (select from waggle.dead_letter where queue_id = $1 and substring(payload for 6) = '\x00ffffffff7f'::bytea)
