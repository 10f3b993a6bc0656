-- PublishConnectors: records the connectors $2 of the broker with start ID $1, and removes the records of brokers that have left
-- or that the registry no longer lists. Skips locked rows, so it never waits for another broker.
with removed as (
  delete from waggle.setting
  where name = any (array(
    select s.name from waggle.setting s
    where starts_with(s.name, 'connectors:') and s.name <> 'connectors:' || $1::uuid
      and not exists (select from waggle.broker b where 'connectors:' || b.start_id = s.name and b.left_at is null)
    for update skip locked))
)
insert into waggle.setting (name, value) values ('connectors:' || $1::uuid, to_jsonb($2::text[]))
on conflict (name) do update set value = excluded.value
