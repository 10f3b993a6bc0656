-- Lock, LockRate: locks the row of group $1, after partitions and before cursors. The statements after it see all earlier rounds.
-- A rate limit updates the row with every claim, so it is read newest version first, as cursors are.
select g.id from waggle.consumer_group g where g.id >= $1 and g.id <= $1 order by g.id desc limit 1 for no key update
