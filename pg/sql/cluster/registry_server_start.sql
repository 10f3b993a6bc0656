-- PrimarySince: for a server that does not report what it has replayed. Locks nothing.
select pg_postmaster_start_time()
