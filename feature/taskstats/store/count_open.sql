-- CountOpen: the open messages of the groups $2 of the queues $1, for up to $4 tasks each. It reads the $3 newest rows of a group,
-- which include its leases, and says whether there may be more. The task is null for unclassified messages. A message whose lease has
-- expired is queued. The times come from one segment for each task and partition. Unclassified replays are left to
-- count_replays.sql. A replay's times come from its own row, and a woken job is as old as its wake. Before step 32 that table has no
-- job, and the name means the null of before_step. Locks nothing.
select i.queue_id, c.*
from unnest($1::bigint[], $2::bigint[]) as i (queue_id, group_id)
cross join (select null::uuid as job) before_step
cross join lateral (
  with found as materialized (
    select o.task, o.partition_id, o.due_at, o.replayed, bit_count(o.members::bit(64)) as jobs,
           o.failures + o.expiries as failures,
           o.first_offset + 64 - length(rtrim(o.members::bit(64)::text, '0')) as lowest,
           case when o.due_at is null or o.due_at <= now() then 'queued' when o.leased then 'running' else 'retrying' end as state
    from waggle.open_message o where o.group_id = i.group_id order by o.id desc limit $3::int
  ), parts as (
    select p.task, p.queued, p.running, p.retrying, least(p.due_at, q.created_at, w.replayed_at) as queued_at,
           least(s.created_at, r.sent_at) as sent_at, p.failing, p.most_failures
    from (
      select task, partition_id, sum(jobs) filter (where state = 'queued') as queued,
             sum(jobs) filter (where state = 'running') as running, sum(jobs) filter (where state = 'retrying') as retrying,
             sum(jobs) filter (where failures > 0) as failing, max(failures) as most_failures,
             min(due_at) filter (where state = 'queued') as due_at, min(lowest) filter (where not replayed) as lowest,
             min(lowest) filter (where replayed) as lowest_replay,
             min(lowest) filter (where due_at is null and replayed) as lowest_queued_replay,
             min(lowest) filter (where due_at is null and not replayed) as lowest_queued
      from found where not (replayed and task is null and due_at is null) group by task, partition_id
    ) p
    left join lateral (select s.created_at from waggle.segment s where s.partition_id = p.partition_id and s.base_offset <= p.lowest
                       order by s.base_offset desc limit 1) s on true
    left join lateral (select s.created_at from waggle.segment s where s.partition_id = p.partition_id and s.base_offset <= p.lowest_queued
                       order by s.base_offset desc limit 1) q on true
    left join lateral (select case when job is null then r.pushed_at else r.replayed_at end as sent_at from waggle.replay r
                       where r.partition_id = p.partition_id and r.group_name = 'tasks'
                         and r.record_offset between p.lowest_replay and p.lowest_replay
                       order by r.record_offset limit 1) r on true
    left join lateral (select r.replayed_at from waggle.replay r
                       where r.partition_id = p.partition_id and r.group_name = 'tasks'
                         and r.record_offset between p.lowest_queued_replay and p.lowest_queued_replay
                       order by r.record_offset limit 1) w on true
  )
  select task, coalesce(sum(queued), 0)::bigint, coalesce(sum(running), 0)::bigint, coalesce(sum(retrying), 0)::bigint,
         coalesce(sum(failing), 0)::bigint, max(most_failures),
         min(queued_at), min(sent_at), (select count(*) from found) = $3::int or count(*) over () > $4::int
  from parts group by task order by min(sent_at) limit $4::int
) c
