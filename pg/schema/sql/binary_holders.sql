-- checkBinary: the first $1 queues, timers and schedules that need record format 4, each with its remedy. The content of such a timer
-- or schedule begins with segment's binaryLetterMark. Locks nothing.
-- scans queue: a migration command checks the whole installation
-- scans schedule: a migration command checks the whole installation
-- scans timer: a migration command checks the whole installation
(select format('queue %L is in record format 4: use `waggle migrate queue down QUEUE --target-version 3`, and wait for `waggle migrate queue status`', name)
 from waggle.queue where read_floor >= 4 order by name limit $1::int)
union all
select 'new queues get record format 4: use `waggle migrate finalize --record-format 3`'
from waggle.setting where name = 'record_format' and value >= '4'
union all
(select format('timer %L of queue %L has a binary payload or key: let it fire, or use `waggle timer cancel`', timer_key, queue)
 from waggle.timer where substring(content for 6) = '\x00ffffffff7f'::bytea limit $1::int)
union all
(select format('schedule %L has a binary payload or key: use `waggle schedule delete`', name)
 from waggle.schedule where substring(content for 6) = '\x00ffffffff7f'::bytea limit $1::int)
limit $1::int
