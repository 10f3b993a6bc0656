-- Save. Locks the declaration.
insert into waggle.setting (name, value) values ('ephemeral:' || $1::text || ':' || $2::text, $3::text::jsonb)
on conflict (name) do update set value = excluded.value, changed_at = clock_timestamp()
