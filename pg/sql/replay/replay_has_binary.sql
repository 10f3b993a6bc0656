-- Records: records_binary_letters.sql for dead letters and replays. One statement, because each can become the other. Locks nothing.
select exists (select from waggle.dead_letter where queue_id = $1 and substring(payload for 6) = '\x00ffffffff7f'::bytea)
    or exists (select from waggle.replay where queue_id = $1 and substring(payload for 6) = '\x00ffffffff7f'::bytea)
