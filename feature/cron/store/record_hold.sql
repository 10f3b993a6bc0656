-- Advance, with migration.DeclaredSchedules: record_fired.sql that also stores the hold. The caller has locked the schedule.
update waggle.schedule
set next_at = $3, last_at = $4, fired_until = greatest(fired_until, last_at, $4), last_message = coalesce($5, last_message),
  owed_from = $6, paused_reason = nullif($7::text, '')
where tenant = $1 and name = $2
