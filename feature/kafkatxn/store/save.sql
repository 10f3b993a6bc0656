-- Save, under lock.sql: writes a transactional ID. An open transaction keeps its start. With $11, the ID keeps its history.
insert into waggle.kafka_transaction as t
  (id, tenant, name, producer, epoch, previous_producer, previous_epoch, state, timeout, groups, changed_at, history)
values ($1, $2, $3, $4, $5, $6, $7, $8, $9, coalesce($10::text[], '{}'), clock_timestamp(),
        (select coalesce(max(e.epoch), 0) from waggle.kafka_epoch e))
on conflict (id) do update
set producer = excluded.producer, epoch = excluded.epoch, previous_producer = excluded.previous_producer,
    previous_epoch = excluded.previous_epoch, state = excluded.state, timeout = excluded.timeout, groups = excluded.groups,
    changed_at = case when t.state = 'Ongoing' and excluded.state = 'Ongoing' then t.changed_at else excluded.changed_at end,
    history = case when $11::boolean then t.history else excluded.history end
