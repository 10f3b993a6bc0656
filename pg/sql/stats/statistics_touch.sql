-- Touch: leaves word that the cursors of partitions $1 have moved, unless about $3 words wait already: then there are rows that
-- far before $2, the last one that this broker has written. Looks at no more than those, however many dead rows a snapshot
-- keeps. Locks nothing that others wait for.
with told as (
  insert into waggle.touched (partition_id)
  select unnest($1::bigint[])
  where not exists (
    select from waggle.touched t where t.id > $2::bigint - $3::bigint - 1000 and t.id <= $2::bigint - $3::bigint)
  returning id
)
select coalesce(max(id), $2::bigint) from told
