-- Statistics.Pass: forgets the touched rows $1, whose partitions are counted. Locks them, in id order; another pass may have been
-- faster.
delete from waggle.touched where id = any ($1::bigint[])
