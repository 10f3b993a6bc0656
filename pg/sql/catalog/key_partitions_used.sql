-- ConfigureTx.HoldsMessages: whether any of the partitions $1 retains a message. Locks nothing.
select exists (
  select from unnest($1::bigint[]) as p (id)
  cross join lateral (
    -- Compaction can empty the newest segment and keep earlier ones, so the log start decides.
    select s.base_offset + s.count > coalesce((select l.live_offset from waggle.log_start l where l.partition_id = p.id), 0) as retained
    from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1
  ) newest
  where newest.retained)
