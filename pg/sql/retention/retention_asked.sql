-- Retention.Run, when a walk begins: whether it may find a queue that asks for retention, by the conditions of retention_queues.
-- Where none does, idle partitions cost nothing. Very many queues take longer to look through than a part of the walk. Locks nothing.
select exists (
    select from (select options from waggle.queue limit 1000) q
    where q.options -> 'retentionEnabled' = 'true'::jsonb
       or coalesce(q.options -> 'maxWaitTimeSeconds', '0'::jsonb) not in ('0'::jsonb, 'null'::jsonb))
  or exists (select from waggle.queue offset 1000)
