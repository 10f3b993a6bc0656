-- SeedCursors, under lock_partitions.sql: keeps the group from being deleted while cursors are made for it.
select g.id from waggle.consumer_group g where g.id = $1 for key share
