-- ConfigureTx.HoldsMessages: keeps partitions from being added to queue $1. Locks the queue's row.
select from waggle.queue where id = $1 for update
