-- Partitions.Clean, under clean_lock.sql: those of partitions $1 that have no replay. Locks nothing.
select i.id from unnest($1::bigint[]) as i (id) where not exists (select from waggle.replay r where r.partition_id = i.id) order by i.id
