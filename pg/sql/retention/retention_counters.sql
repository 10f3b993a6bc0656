-- Retention.step, between the locks of its partitions and what it does with them: locks their counters, as statistics_lock.sql does. Those
-- of partitions that it has not locked may be held for long, by the deletion of a queue say.
select s.partition_id from waggle.partition_stat s
where s.partition_id = any (string_to_array(nullif(current_setting('waggle.locked'), ''), ',')::bigint[]) order by s.partition_id for update
