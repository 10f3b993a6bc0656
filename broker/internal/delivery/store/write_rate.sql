-- WriteRate, QueueRate: under lock_group.sql.
update waggle.consumer_group set rate_tokens = $2, rate_at = $3
where ctid = (select g.ctid from waggle.consumer_group g where g.id >= $1 and g.id <= $1 order by g.id desc limit 1)
