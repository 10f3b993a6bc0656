-- Probe: the queues with timers whose key begins with $2. It reads a sample of the rows.
-- scans timer: a probe checks the whole installation
select s.tenant, s.queue, '', '{}'::text[], count(*) over ()
from (select distinct * from (select tenant, queue from waggle.timer where starts_with(timer_key, $2::text) limit 1000) r) s
order by 1, 2, 3 limit $1::int
