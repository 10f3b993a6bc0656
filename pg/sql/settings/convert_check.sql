-- ConfigureGroup, under the group's lock: locks the cursors of group $2 in queue $1 in partition order. Counts those with a live
-- lease, and those with settled messages after an open one. A retry delay (withhold.sql) is not a lease.
with held as materialized (
  select c.* from waggle.partition p
  join waggle.cursor c on c.partition_id = p.id and c.group_id = $2
  where p.queue_id = $1
  order by c.partition_id
  for update of c
)
select count(*) filter (where h.lease_expires_at > clock_timestamp() and h.lease is distinct from '00000000-0000-0000-0000-000000000000'),
       count(*) filter (where h.group_id < 0 and h.attempt_offset - h.committed > h.attempt)
from held h
