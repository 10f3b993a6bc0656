-- Cancel: waits for a firing in progress, and then finds no row. Locks the timer.
delete from waggle.timer where tenant = $1 and queue = $2 and timer_key = $3
returning transaction_id, message_id, deliver_at
