-- Lock, LockRate: locks the row of group $1, after partitions and before cursors. The statements after it see all earlier rounds.
select g.id from waggle.consumer_group g where g.id = $1 for no key update
