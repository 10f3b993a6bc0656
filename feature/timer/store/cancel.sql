-- Cancel: waits for a firing in progress, and then finds no row. If $4 is true, only a timer of the subject $5 is
-- found. Locks the timer.
delete from waggle.timer where tenant = $1 and queue = $2 and timer_key = $3 and (not $4::boolean or producer_sub = coalesce($5::bytea, ''))
returning transaction_id, message_id, deliver_at
