-- Advance, with migration.Ticks. $5 is null unless a tick has fired. The caller has locked the schedule.
update waggle.schedule
set next_at = $3, last_at = $4, fired_until = greatest(fired_until, last_at, $4), last_message = coalesce($5, last_message)
where tenant = $1 and name = $2
