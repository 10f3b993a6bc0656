-- AnnounceKey: records that the broker with start ID $1 has an encryption key, and removes the records of brokers that have left
-- or that the registry no longer lists. Skips locked rows, so it never waits for another broker.
with removed as (
  delete from waggle.setting
  where name = any (array(
    select s.name from waggle.setting s
    where s.name > 'keyholder:' and s.name < 'keyholder;' and s.name <> 'keyholder:' || $1::uuid
      and not exists (select from waggle.broker b where 'keyholder:' || b.start_id = s.name and b.left_at is null)
    for update skip locked))
)
insert into waggle.setting (name, value) values ('keyholder:' || $1::uuid, 'true') on conflict (name) do nothing
