-- WriteFallback: stores the reason $2 of the broker with start ID $1, and removes those of brokers that the registry no longer
-- lists. Locks their settings, and never waits for another broker's.
with removed as (
  delete from waggle.setting
  where name = any (array(
    select s.name from waggle.setting s
    where s.name > 'fallback:' and s.name < 'fallback;' and s.name <> 'fallback:' || $1::uuid
      and (select true from waggle.broker b where b.start_id = split_part(s.name, ':', 2)::uuid) is null
    for update skip locked))
)
insert into waggle.setting (name, value) values ('fallback:' || $1::uuid, to_jsonb($2::text))
on conflict (name) do update set value = excluded.value, changed_at = clock_timestamp()
