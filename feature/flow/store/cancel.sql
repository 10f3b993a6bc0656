-- Cancel, under lock.sql: cancels flow $1 unless it has completed.
update waggle.flow f
set cancelled = true, ready_at = null, blocked = '', ended_at = case when f.running = 0 then coalesce(f.ended_at, now()) end
where f.ref = $1 and not f.cancelled and (f.ended_at is null or f.failed > 0 and not f.continues) is true
