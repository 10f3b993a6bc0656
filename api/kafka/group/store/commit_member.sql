-- Commit, under commit_fence.sql: member $3. A statement of its own sees what the previous holder of the lock has committed.
select m.id, m.instance_id, m.pending, m.digest from waggle.kafka_member m where m.tenant = $1 and m.group_name = $2 and m.id = $3
