-- Admit: takes the advisory lock "waggjoin" until the commit, if it is free.
select pg_try_advisory_xact_lock(x'776167676a6f696e'::bigint)
