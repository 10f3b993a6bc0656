-- Count: a queue's timers with a key from $3 on and below $4. Locks nothing.
select count(*) from waggle.timer where tenant = $1 and queue = $2 and timer_key >= $3 and timer_key < $4
