-- Hold: holder $3 keeps partition $1 of group $2 from other brokers for at least the next $4 seconds. Locks the row.
-- If the stamp is in the future, the old lease counts as granted now.
update waggle.archive
set stamp = case when stamp <= clock_timestamp() and held_until > clock_timestamp() + make_interval(secs => $4)
                 then stamp else clock_timestamp() end,
    held_until = greatest(held_until - greatest(stamp - clock_timestamp(), '0'),
                          clock_timestamp() + make_interval(secs => $4))
where partition_id = $1 and group_name = $2 and holder = $3
