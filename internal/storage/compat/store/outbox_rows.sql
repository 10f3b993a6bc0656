-- Probe: the topics of the outbox. It reads a sample of the rows.
-- scans outbox: a probe checks the whole installation
select '00000000-0000-0000-0000-000000000000'::uuid, s.topic, '', '{}'::text[], count(*) over ()
from (select distinct * from (select topic from waggle.outbox limit 1000) r) s
order by 1, 2, 3 limit $1::int
