-- LockWaiting, after replace.sql: locks timer $3 of queue $2 of tenant $1, if it has the message ID $4 and is not due.
select from waggle.timer t
where t.tenant = $1 and t.queue = $2 and t.timer_key = $3 and t.message_id = $4 and t.deliver_at > clock_timestamp()
for update
