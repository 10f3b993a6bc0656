-- WriteReport: stores the report $2 of the broker with start ID $1. Locks the report's row.
insert into waggle.setting (name, value) values ('alertreport:' || $1::text, $2::jsonb)
on conflict (name) do update set value = excluded.value, changed_at = clock_timestamp()
