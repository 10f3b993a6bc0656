-- CountCancelled: the cancelled messages that the groups of tenant $1 have yet to read, for each partition. The names of a queue
-- $2, a group $3 and a partition $4 may be null. Needs schema step 23. Locks nothing.
select q.name, g.name, p.name, count(*)
from waggle.queue q
join waggle.consumer_group g on g.queue_id = q.id and g.cancels
join waggle.cancelled_message m on m.group_id = g.id
join waggle.partition p on p.id = m.partition_id
left join waggle.cursor c on c.partition_id = m.partition_id and c.group_id = m.group_id
left join waggle.log_start f on f.partition_id = m.partition_id
where q.tenant = $1 and ($2::text is null or q.name = $2) and ($3::text is null or g.name = $3) and ($4::text is null or p.name = $4)
  and m.record_offset >= greatest(c.committed + 1, c.attempt_offset + 1, f.live_offset, 0)
group by q.id, g.id, p.id
