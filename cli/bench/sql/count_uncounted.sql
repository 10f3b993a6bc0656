-- awaitCounters: how many of the $2 partitions of queue $1 no statistics pass has seen yet.
select greatest($2::bigint - coalesce((
  select s.partitions from waggle.queue_stat s join waggle.queue q on q.id = s.queue_id where q.name = $1
), 0), 0)
