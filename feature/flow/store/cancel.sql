-- Cancel, CancelAll, under lock.sql: cancels those of the flows $1 that have not completed.
update waggle.flow f
set cancelled = true, ready_at = null, blocked = '', ended_at = case when f.running = 0 then coalesce(f.ended_at, now()) end
from unnest($1::uuid[]) as i (ref)
where f.ref = any (array[i.ref]) and not f.cancelled and (f.ended_at is null or f.failed > 0 and not f.continues) is true
