-- Probe: the queues whose options pass the JSONPath test $2.
-- scans queue: a probe checks the whole installation
select tenant, name, '', '{}'::text[], count(*) over ()
from waggle.queue where options @@ $2::text::jsonpath
order by tenant, name limit $1::int
