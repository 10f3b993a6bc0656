-- Extend: holder $3 keeps partition $1 of group $2 from other brokers for the next $4 seconds. Locks the row.
update waggle.archive set held_until = clock_timestamp() + make_interval(secs => $4), stamp = clock_timestamp()
where partition_id = $1 and group_name = $2 and holder = $3
