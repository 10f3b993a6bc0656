-- Records: records_letters.sql for replays, which can become dead letters again. Locks nothing.
select exists (select from waggle.replay where queue_id = $1 and substring(payload for 1) = '\x00'::bytea)
