-- PrimarySince: for a server that does not report what it has replayed. A promotion keeps the server's start time, so only the
-- registration of broker $1 is known to have been written here. Locks nothing.
select greatest(pg_postmaster_start_time(),
                coalesce((select started_at from waggle.broker where start_id = $1::uuid), '9999-01-01'))
