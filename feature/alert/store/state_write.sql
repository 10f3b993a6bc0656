-- WriteState, after the partition of the alert queue and the leader's row: stores $1 if the stored revision is still $2.
-- Locks the state's row.
insert into waggle.setting as s (name, value) values ('alerts', $1::jsonb)
on conflict (name) do update set value = excluded.value, changed_at = clock_timestamp()
where (s.value ->> 'revision')::bigint = $2::bigint
