-- Seed, first: keeps queue $1 and its partitions from being deleted.
select from waggle.queue q where q.id = $1 for key share
