-- QueueWake, under the lock of group $2: makes the jobs $3 of queue $1 due if they are suspended, and counts them. It marks those of
-- flows for their poller.
with woken as (
  update waggle.replay set due_at = statement_timestamp(), replayed_at = statement_timestamp()
  where ctid = any (array(
    select r.ctid from unnest($3::uuid[]) as i (job)
    cross join lateral (
      select r.ctid from waggle.replay r where r.job = i.job and (r.queue_id = $1 and r.due_at = 'infinity') is true offset 0
    ) r))
  returning partition_id, record_offset
), marked as (
  update waggle.flow_job j set state = 'replayed'
  where j.ctid = any (array(
    select (select f.ctid from waggle.flow_job f
            where f.group_id = $2 and f.partition_id = w.partition_id and f.record_offset = w.record_offset limit 1)
    from woken w))
    and (j.state = 'running') is true
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), $1::bigint), 'null' where exists (select from woken) on conflict do nothing
)
select count(*) from woken
