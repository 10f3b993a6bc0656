-- RegisterSpool. The cluster ID keeps the row from applying to a restored dump. Locks the directory's row.
insert into waggle.setting (name, value)
values ('spooldir:' || $1::text, jsonb_build_object(
  'broker', $2::text, 'path', $3::text, 'startId', $4::text, 'cluster', (select cluster_id from waggle.installation)))
on conflict (name) do update set value = excluded.value, changed_at = clock_timestamp()
