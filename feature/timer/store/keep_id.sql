-- QueueKeepID, after end_push.sql and upsert.sql: if timer $3 of queue $2 of tenant $1 has replaced the push with message ID $5, it
-- takes that ID instead of $4, and the push has not ended. The timer is already locked.
with continued as (
  delete from waggle.deferred_job where tenant = $1 and queue = $2 and message_id = $5 and ending = 'replaced' returning message_id
)
update waggle.timer t set message_id = c.message_id from continued c
where t.tenant = $1 and t.queue = $2 and t.timer_key = $3 and t.message_id = $4
