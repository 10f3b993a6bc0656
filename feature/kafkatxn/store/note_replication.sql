-- NoteReplication: records for the current Kafka epoch whether commits wait for a standby. No row means that they do not.
-- Writes and locks that row only if the answer has changed.
insert into waggle.setting (name, value)
select n.name, n.value
from (
  select 'kafka:synchronous:' || coalesce(max(e.epoch), 0) as name,
         to_jsonb(current_setting('synchronous_standby_names') <> ''
                  and current_setting('synchronous_commit') not in ('local', 'off')) as value
  from waggle.kafka_epoch e
) n
where n.value <> coalesce((select s.value from waggle.setting s where s.name = n.name), 'false')
on conflict (name) do update set value = excluded.value, changed_at = excluded.changed_at
