-- ConfigureGroup: whether group $2 of queue $1, which is not registered, has yet to be given a message by a pop of one partition.
select not exists (
  select from waggle.partition p
  join waggle.cursor c on c.partition_id = p.id and c.group_id = $2
  where p.queue_id = $1 and c.attempt_offset >= 0)
