-- add, under lock.sql: begins an epoch on server $1, above $2. A restore loses rows, so the number comes from the clock where it can.
insert into waggle.kafka_epoch (epoch, started_at, server)
select greatest(floor(extract(epoch from clock_timestamp() - timestamptz '2026-01-01 00:00:00+00')), max(e.epoch) + 1, $2::int + 1),
       clock_timestamp(), $1::jsonb
from waggle.kafka_epoch e
returning epoch
