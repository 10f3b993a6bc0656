-- DB.goPast: the partition after $1, 0 for none. Locks nothing.
select coalesce(min(id), 0) from waggle.partition where id > $1::bigint
