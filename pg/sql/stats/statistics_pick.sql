-- Statistics.Pass: the $2 partitions that have waited longest among the first thousand touched rows from $3 to $1, and all rows there that
-- name them. Locks nothing.
with waiting as materialized (
  select t.id, t.partition_id from waggle.touched t where t.id >= $3::bigint and t.id <= $1::bigint order by t.id limit 1000
), picked as materialized (
  select w.partition_id from waiting w group by 1 order by min(w.id) limit $2::int
)
select array(select w.id from waiting w join picked p on p.partition_id = w.partition_id order by 1),
       array(select p.partition_id from picked p order by 1)
