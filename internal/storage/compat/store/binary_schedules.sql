-- Probe: the schedules that need record format 4, as in binary_timers.sql.
-- scans schedule: a probe checks the whole installation
select tenant, queue, name, '{}'::text[], count(*) over ()
from waggle.schedule where substring(content for 6) = '\x00ffffffff7f'::bytea
order by tenant, name limit $1::int
