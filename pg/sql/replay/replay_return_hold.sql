-- returnReplays, under replay_return_lock.sql: locks the replays that replay_return.sql addresses by ctid. The clock repair of an
-- older release changes them without their group's lock.
select count(*) from unnest($2::text[]) as i (name)
cross join lateral (
  select from waggle.replay r
  where r.queue_id = $1 and r.group_name = i.name
    and (select p.name >= $3::text and (p.name <> $3::text or $4::boolean) and ($5::text is null or p.name <= $5::text)
         from waggle.partition p where p.id = r.partition_id)
  order by r.due_at for update
) r
