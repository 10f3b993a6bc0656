-- Record: stores the step $1, and its time $2 as the latest that the clock has shown. Locks both rows.
insert into waggle.setting (name, value, changed_at)
values ('clock:shown', 'null', $2::timestamptz), ('clock:step', $1::jsonb, $2)
on conflict (name) do update set value = excluded.value, changed_at = excluded.changed_at
