-- Removal.Lock, after the locks of partitions $1 and before cursors: locks in ID order the groups whose first unread message is below
-- offset $2, or about as old as $3 or $4 seconds. The margin covers the time until the removal reads the clock.
-- A message whose time lies in the future may have any age.
select from waggle.consumer_group
where id = any (array(
  select g.id
  from unnest($1::bigint[], $2::bigint[], $3::float8[], $4::float8[]) as i (partition_id, below, retention, max_wait)
  cross join lateral (
    select g.id, greatest(0,
      (select l.live_offset from waggle.log_start l where l.partition_id = i.partition_id),
      (select greatest(c.committed, c.attempt_offset) + 1 from waggle.cursor c
       where c.partition_id = i.partition_id and c.group_id = g.id)) as first
    from waggle.consumer_group g
    where g.queue_id = (select p.queue_id from waggle.partition p where p.id = i.partition_id) and g.id < 0 offset 0
  ) g
  cross join lateral (
    select s.base_offset + s.count as next, s.created_at from waggle.segment s
    where s.partition_id = i.partition_id and s.base_offset <= g.first order by s.base_offset desc limit 1
  ) s
  where g.first < s.next
    and i.partition_id in (select l::bigint from unnest(string_to_array(nullif(current_setting('waggle.locked'), ''), ',')) l)
    and (g.first < i.below or s.created_at < clock_timestamp() - make_interval(secs => least(i.retention, i.max_wait) - 10)
         or s.created_at > clock_timestamp() and least(i.retention, i.max_wait) is not null)))
order by id
for no key update
