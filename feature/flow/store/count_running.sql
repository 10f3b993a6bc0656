-- CountRunning: the flows of tenant $1 that have not ended. Locks nothing.
select count(*) from waggle.flow f where f.tenant = $1 and f.ended_at is null
