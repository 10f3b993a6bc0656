-- ConfigureTx.HoldsMessages: waits for appends to the partitions named $2 of queue $1. Locks them in id order.
select id from waggle.partition where queue_id = $1 and name = any ($2::text[]) order by id for no key update
