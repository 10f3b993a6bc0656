-- DueReplays: up to $6 partitions whose first replay for group $2 of queue $1 is due, and whose cursor is free or holds lease $5.
-- The group uses partition delivery and has the ID $3. $4 limits the partitions unless it is null. Locks nothing.
--
-- The search begins at $7, unless the clock has been set back before that. It also returns the earliest due time, at most the present,
-- or null if it found no replay. Only a partition's first replay has a due_at, and its successor gets a later one.
with heads as materialized (
  -- PostgreSQL reads this only as far as it is needed.
  select r.id, r.partition_id, r.due_at from waggle.replay r
  where r.queue_id = $1 and r.group_name = $2 and r.due_at <= statement_timestamp()
    and r.due_at >= case when $7::timestamptz <= statement_timestamp() then $7 else '-infinity' end
  order by r.due_at, r.id limit (select null::int)
), way as materialized (
  -- Among many partitions with replays, the named ones are looked up.
  select $4::bigint[] is not null and (select true from heads offset 64 limit 1) is not null as by_partition
), due as (
  select h.partition_id from heads h where not (select by_partition from way) and ($4 is null or h.partition_id = any ($4))
  union all (
    select i.id from unnest($4) as i (id)
    cross join lateral (
      select r.id, r.due_at from waggle.replay r where r.partition_id = any (array[i.id]) and r.group_name = $2
      order by r.partition_id, r.id limit 1
    ) r
    where (select by_partition from way) and r.due_at <= statement_timestamp()
    order by r.due_at, r.id)
)
select coalesce((select due_at from heads limit 1),
                (select statement_timestamp() from waggle.replay r
                 where r.queue_id = $1 and r.group_name = $2 and r.due_at > statement_timestamp() order by r.due_at limit 1)),
       array(
         select d.partition_id from due d
         where (select c.lease is null or c.lease = $5 or c.lease_expires_at <= clock_timestamp() from waggle.cursor c
                where c.partition_id = d.partition_id and c.group_id between $3 and $3 order by c.group_id desc limit 1)
         limit $6)
