-- Probe: the schedules whose queue matches the pattern $2.
-- scans schedule: a probe checks the whole installation
select tenant, queue, name, '{}'::text[], count(*) over ()
from waggle.schedule where queue ~ $2::text
order by tenant, name limit $1::int
