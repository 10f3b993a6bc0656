-- Take: runs after the partition locks. It waits for a locked row, because skipping it would break the order of its key.
delete from waggle.outbox where sequence = any($1) returning sequence, xmin
