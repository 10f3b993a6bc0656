-- Records: whether queue $1 has dead letters or replays with a binary payload. They begin with segment's binaryLetterMark.
-- One statement, because each can become the other. Locks nothing.
select exists (select from waggle.dead_letter where queue_id = $1 and substring(payload for 6) = '\x00ffffffff7f'::bytea)
    or exists (select from waggle.replay where queue_id = $1 and substring(payload for 6) = '\x00ffffffff7f'::bytea)
