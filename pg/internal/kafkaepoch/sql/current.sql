-- readCurrent: the highest epoch and its server. It does not wait for lock.sql.
select epoch, server from waggle.kafka_epoch order by epoch desc limit 1
