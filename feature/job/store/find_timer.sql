-- FindTimer: the key of the timer with message ID $3 in queue $2 of tenant $1. The size selects the index. Locks nothing.
select t.timer_key from (select * from waggle.timer t where t.message_id = $3 and t.size >= 0 order by t.message_id offset 0) t
where t.tenant = $1 and t.queue = $2 limit 1
