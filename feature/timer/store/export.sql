-- Export: up to $4 timers of queue $2 of tenant $1 after the key $3, until their content exceeds $5 bytes. Locks nothing.
select tenant, queue, timer_key, partition, transaction_id, message_id, producer_sub, content, size, zstd, sealed, encrypted,
  deliver_at, due_at is null, attempts, last_error, created_at, updated_at
from (
  select t.*, sum(t.size) over (order by t.timer_key) - t.size as before
  from (select * from waggle.timer where tenant = $1 and queue = $2 and timer_key > $3 order by timer_key limit $4) t
) t
where t.before < $5::int order by timer_key
