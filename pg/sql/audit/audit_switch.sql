-- SetSwitches, before setting_write.sql: whether switch $1 is on. Locks its row, and creates it if needed.
insert into waggle.setting as s (name, value) values ($1::text, 'false')
on conflict (name) do update set value = s.value
returning s.value = 'true'::jsonb
