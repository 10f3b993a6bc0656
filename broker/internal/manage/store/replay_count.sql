-- CountReplayable: the dead letters of queue $1 and group $2 (null for all) whose error contains $3 and that failed in [$4, $5).
-- Runs at any schema step. Locks nothing.
with letters as not materialized (
  select d.error
  from (
    (select error, failed_at from waggle.dead_letter where queue_id = $1 and $2::text is null order by failed_at)
    union all
    (select error, failed_at from waggle.dead_letter where queue_id = $1 and group_name = $2 order by failed_at)
  ) d
  where d.failed_at >= coalesce($4::timestamptz, '-infinity') and d.failed_at < coalesce($5::timestamptz, 'infinity')
)
select case when $3::bytea = '' then (select count(*) from letters) -- reads only the index
            else (select count(*) from letters where position($3 in error) > 0) end
