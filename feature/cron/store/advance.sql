-- Advance. The caller has locked the schedule.
update waggle.schedule set next_at = $3, last_at = $4 where tenant = $1 and name = $2
