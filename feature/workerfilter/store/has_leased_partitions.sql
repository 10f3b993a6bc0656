-- HasLeases: whether group $2 of queue $1 has a live lease. A retry delay (withhold.sql) is not a lease. Locks nothing.
select exists (
  select from waggle.partition p
  cross join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = $2 limit 1) c
  where p.queue_id = $1 and c.lease_expires_at > now() and c.lease <> '00000000-0000-0000-0000-000000000000')
