-- NotRunning: those of the flows $1 whose state is not running, or which are gone. Locks nothing.
select i.ref from unnest($1::uuid[]) as i (ref)
where (select f.ended_at is null and not f.cancelled and (f.failed = 0 or f.continues) from waggle.flow f where f.ref = i.ref) is not true
