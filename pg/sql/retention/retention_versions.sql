-- Retention.Run: the versions of up to $1 queues whose options may ask for retention. The condition is that of the index
-- queue_retention. Locks nothing.
-- scans queue: its index holds only the queues with a rule, and a page holds dozens
select id, version from waggle.queue
where options -> 'retentionEnabled' = 'true'::jsonb
   or coalesce(options -> 'maxWaitTimeSeconds', '0'::jsonb) not in ('0'::jsonb, 'null'::jsonb)
order by id limit $1::int
