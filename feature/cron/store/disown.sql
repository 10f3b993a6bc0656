-- Disown. The caller has locked the schedule.
update waggle.schedule set task_digest = null where tenant = $1 and name = $2
