-- ForgetLocation, under lock_state.sql. Changes nothing while an object exists. Without a store, the jobs would look overdue.
-- scans object: it stops at the first row
with jobs as (
  delete from waggle.job where name in ('tier', 'objects') and not exists (select from waggle.object)
)
update waggle.object_state set location = '', deletion_stopped = '', move_error = ''
where not exists (select from waggle.object)
