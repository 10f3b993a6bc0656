-- InUse: whether the latest epoch was begun on this copy of the migration history. Locks nothing.
select (select (e.server ->> 'table')::bigint from waggle.kafka_epoch e order by e.epoch desc limit 1)
  is not distinct from 'waggle.schema_step'::regclass::oid::bigint
