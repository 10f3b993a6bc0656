-- ConfigureTx.HoldsMessages: whether any of the partitions $1 retains a message. Locks nothing.
select exists (
  select from unnest($1::bigint[]) as p (id)
  cross join lateral (
    select s.body is not null as retained from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1
  ) newest
  where newest.retained)
