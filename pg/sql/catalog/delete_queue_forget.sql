-- DeleteQueue: removes names that delete_queue_remember.sql stored over 30 days ago, unless a timer or schedule still
-- targets the queue or one of its retry queues. Skips locked settings.
delete from waggle.setting
where name = any (array(
  select s.name
  from waggle.setting s,
  lateral (select (s.value ->> 'tenant')::uuid as tenant, s.value ->> 'queue' as queue) d
  where s.name > 'deleted_encrypted:' and s.name < 'deleted_encrypted;' and s.changed_at < now() - interval '30 days'
    and (select true from waggle.timer t where t.tenant = d.tenant and t.queue = d.queue limit 1) is null
    and (
      select true from waggle.timer t
      where t.tenant = d.tenant and t.queue >= d.queue || '.retry.' and t.queue < d.queue || '.retry/' limit 1) is null
    and (
      select true from waggle.schedule c
      where c.tenant = d.tenant and (c.queue = d.queue or starts_with(c.queue, d.queue || '.retry.')) limit 1) is null
  limit 100
  for update of s skip locked))
