-- Epochs: the newest $1 epochs, oldest first. If the clock was set back between two, the earlier one starts with the later one.
-- Locks nothing.
select e.epoch, min(e.started_at) over (order by e.epoch desc)
from (select epoch, started_at from waggle.kafka_epoch order by epoch desc limit $1::int) e
order by e.epoch
