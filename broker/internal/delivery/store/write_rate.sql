-- WriteRate, QueueRate: under lock_group.sql.
update waggle.consumer_group set rate_tokens = $2, rate_at = $3 where id = $1
