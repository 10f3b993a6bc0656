-- Seed, first: keeps queue $1 and its partitions from being deleted, and its retention from changing.
select from waggle.queue q where q.id = $1 for share
