-- Probe: the queues whose readers need record format $2, and a row without a queue if new queues get it.
-- scans queue: a probe checks the whole installation
select *, count(*) over () from (
  select tenant, name, '', case when options ->> 'storage' in ('tiered', 'direct') then '{tiering}' else '{}'::text[] end
  from waggle.queue where read_floor = $2::int
  union all
  select '00000000-0000-0000-0000-000000000000'::uuid, '', '', '{}' from waggle.setting
  where name = 'record_format' and value = to_jsonb($2::int)
) u
order by 1, 2 limit $1::int
