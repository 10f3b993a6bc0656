-- RecordStore, under record_location.sql: records the marker $1. Locks its setting.
insert into waggle.setting (name, value) values ('object_store_marker', to_jsonb($1::text))
on conflict (name) do update set value = excluded.value, changed_at = clock_timestamp()
