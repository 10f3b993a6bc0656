-- ConfigureTx.EnableReferences: moves queue $1 to record format $2. The gate's row and the queue's are locked.
update waggle.queue
set write_format = greatest(write_format, $2::smallint), read_floor = greatest(read_floor, $2::smallint)
where id = $1
