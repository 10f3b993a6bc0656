-- Record, for a step forward and before record.sql: deletes the sightings of size limits, which are too early if the clock was
-- behind. It was not if the last step corrected it. Locks those rows.
delete from waggle.setting
where name > 'clock:log:' and name < 'clock:log;'
  and not exists (select from waggle.setting s where s.name = 'clock:step' and s.value @> '{"corrects": true}')
