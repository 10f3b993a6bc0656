-- Save: answers a row with the earlier options if it has changed anything. Locks the declaration.
with earlier as materialized (select value from waggle.setting where name = 'ephemeral:' || $1::text || ':' || $2::text)
insert into waggle.setting as s (name, value) values ('ephemeral:' || $1::text || ':' || $2::text, $3::text::jsonb)
on conflict (name) do update set value = excluded.value, changed_at = clock_timestamp() where s.value <> excluded.value
returning (select nullif(e.value, s.value) from earlier e)
