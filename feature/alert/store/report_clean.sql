-- CleanReports: deletes up to 1,000 reports of brokers that the registry has forgotten. Locks their rows.
delete from waggle.setting
where name = any (array(
  select s.name from waggle.setting s
  where s.name > 'alertreport:' and s.name < 'alertreport;'
    and not exists (select from waggle.broker b where b.start_id = split_part(s.name, ':', 2)::uuid)
  limit 1000))
