-- QueueCancel: whether timer $3 of queue $2 of tenant $1 exists and has another subject than $4. Locks nothing.
select exists (select from waggle.timer where tenant = $1 and queue = $2 and timer_key = $3 and producer_sub <> coalesce($4::bytea, ''))
