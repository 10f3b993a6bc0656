-- Fenced.Purge, same transaction: deletes the first segments of the picked partitions $1, at most $3 rows, and no more
-- once $2 bytes of bodies are reached. Locks the segment rows; nobody else deletes segments of a picked partition but
-- retention that was under way, for which it waits.
-- $2 bounds PostgreSQL's work, so a reference to the object store counts with its own length.
-- $4 and the result are those of package sweep.
with seen as materialized (
  select s.partition_id, s.base_offset, sum(s.bytes) over (order by s.partition_id, s.base_offset) - s.bytes as before
  from (
    select n.partition_id, n.base_offset, n.bytes
    from unnest($1::bigint[]) as p (id)
    cross join lateral (
      select s.partition_id, s.base_offset, coalesce(octet_length(s.body), 0)::bigint as bytes
      from waggle.segment s
      where s.partition_id = p.id and s.base_offset >= coalesce(($4::jsonb ->> p.id::text)::bigint, 0)
      order by s.base_offset limit $3::int
    ) n
    limit $3::int
  ) s
), deleted as (
  delete from waggle.segment s using seen n
  where s.partition_id = any (array[n.partition_id]) and s.base_offset = n.base_offset and n.before < $2::bigint
  returning s.partition_id, s.base_offset
)
select partition_id::text, count(*), to_jsonb(max(base_offset)) from deleted group by partition_id
