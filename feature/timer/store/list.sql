-- List: a page of a queue's timers, without content. Locks nothing.
select tenant, queue, timer_key, partition, transaction_id, message_id, producer_sub, null::bytea, size, zstd, sealed, encrypted,
  deliver_at, due_at is null, attempts, last_error, created_at, updated_at
from waggle.timer where tenant = $1 and queue = $2 and timer_key > $3 order by timer_key limit $4
