-- Partitions.Clean, under clean_lock.sql: those of partitions $1 that have no replay. Locks nothing.
select i.id from unnest($1::bigint[]) as i (id)
where (select true from waggle.replay r where r.partition_id = i.id limit 1) is null
order by i.id
