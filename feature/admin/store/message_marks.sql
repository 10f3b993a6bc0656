-- MessageMarks: where the groups stand that have a say in partitions $1: those with a cursor there, and registered ones,
-- which without a cursor have yet to read all of it. The end and expiry of a lease are null unless it is live. Locks
-- nothing. With key or message delivery, the last column is the first offset that the group has not read.
select p.id, g.name, coalesce(c.committed, -1),
       case when c.lease_expires_at > clock_timestamp() then c.batch_end end,
       case when c.lease_expires_at > clock_timestamp() then c.lease_expires_at end,
       g.id, case when c.group_id < 0 then c.attempt_offset + 1 else 0 end
from waggle.partition p
cross join lateral (select * from waggle.consumer_group g where g.queue_id = p.queue_id order by g.name offset 0) g
left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c on true
where p.id = any ($1::bigint[]) and (c.id is not null or g.registered_at is not null)
order by p.id, g.name
