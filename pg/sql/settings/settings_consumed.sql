-- ConfigureGroup: whether group $2 of queue $1, which was not registered, has been given messages by pops of single partitions.
select exists (
  select from waggle.partition p
  join waggle.cursor c on c.partition_id = p.id and c.group_id = $2
  where p.queue_id = $1 and c.attempt_offset >= 0)
