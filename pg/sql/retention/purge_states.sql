-- Fenced.Purge, same transaction: deletes the first rows of what streams remembered of the picked partitions $1, at most $2
-- of them, and no more once $3 bytes of values are reached. Locks the rows; streams write none for a partition that is gone.
with seen as (
  select s.place, sum(s.bytes) over (order by s.partition_id, s.query_id, s.key) - s.bytes as before
  from (
    select n.place, n.query_id, n.partition_id, n.key, n.bytes
    from unnest($1::bigint[]) as p (id)
    cross join lateral (
      select t.ctid as place, t.query_id, t.partition_id, t.key, octet_length(t.value)::bigint as bytes
      from waggle.stream_state t where t.partition_id = p.id limit $2::int
    ) n
    limit $2::int
  ) s
)
delete from waggle.stream_state t
using seen n
where t.ctid = n.place and n.before < $3::bigint
