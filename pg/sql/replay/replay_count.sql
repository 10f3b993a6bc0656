-- CountReplayable: the dead letters of queue $1 and group $2 (null for all) whose error contains $3 and that failed in [$4, $5).
-- Runs at any schema step. Locks nothing.
select count(*) from waggle.dead_letter d
where d.queue_id = $1 and ($2::text is null or d.group_name = $2) and position($3::bytea in d.error) > 0
  and d.failed_at >= coalesce($4::timestamptz, '-infinity') and d.failed_at < coalesce($5::timestamptz, 'infinity')
