-- Probe: the flows that run, or that a replay would resume.
-- scans flow: a probe checks the whole installation
select tenant, '', id, '{}'::text[], count(*) over ()
from (select tenant, id from waggle.flow
      where (ended_at is null or failed > 0 and not continues) and not cancelled limit 1000) f
order by 1, 3 limit $1::int
