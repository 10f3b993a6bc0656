-- For retention: finds the queues that have a rule.
create index concurrently if not exists queue_retention on waggle.queue (id)
where options -> 'retentionEnabled' = 'true'::jsonb
   or coalesce(options -> 'maxWaitTimeSeconds', '0'::jsonb) not in ('0'::jsonb, 'null'::jsonb)
