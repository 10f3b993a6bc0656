-- Probe: the timers that need record format 4. Their content begins with segment's binaryLetterMark.
-- scans timer: a probe checks the whole installation
select tenant, queue, timer_key, '{}'::text[], count(*) over ()
from (select tenant, queue, timer_key from waggle.timer
      where substring(content for 6) = '\x00ffffffff7f'::bytea limit 1000) t
order by 1, 2, 3 limit $1::int
