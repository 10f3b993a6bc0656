-- AdvanceSpool: compare and swap. Locks the checkpoint row, after the partitions. A row lost in a failover is not recreated
-- from memory: replay must start again.
insert into waggle.setting as s (name, value)
select 'spool:' || $1::text, jsonb_build_object('stored', $3::text)
where $2::text = '' or exists (select from waggle.setting where name = 'spool:' || $1::text)
on conflict (name) do update set value = excluded.value, changed_at = clock_timestamp()
where s.value ->> 'stored' = $2::text
