-- QueueUsage, under lock_app.sql: deletes the versions $2 from the log of app $1. Skips locked rows.
delete from waggle.limit_log
where ctid = any (array(
  select l.ctid from unnest($2::bigint[]) as i (version)
  cross join lateral (select l.ctid from waggle.limit_log l where l.app_id = $1 and l.version = i.version for update skip locked) l))
