-- DB.goPast, for Retention.Forget: the partition after $1 where retention has been, 0 for none. Locks nothing.
select coalesce(min(partition_id), 0) from waggle.log_start where partition_id > $1::bigint
