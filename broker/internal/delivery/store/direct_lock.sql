-- Direct: locks the row of group $1, and then its cursors in partitions $2, which are sorted. The setting tells the statements
-- after it whether the broker's cache is of this generation ($3), queue version ($4) and change log (version $5, token $6).
-- Both are 0 before the group's first change. Unless $7 is 0, it waits that many milliseconds for a lock.
select set_config('waggle.direct', (count(c.id) = cardinality($2::bigint[]))::text, true)::boolean, clock_timestamp()
from (
  select g.id from waggle.consumer_group g
  where g.id >= $1 and g.id <= $1 and g.generation = $3
    and case when $7::int = 0 then true else set_config('lock_timeout', $7::text, true) <> '' end
    and (select q.version from waggle.queue q where q.id = g.queue_id) = $4
    and coalesce((select c.token from waggle.open_message_change c where c.group_id = $1 and c.version = $5), 0) = $6
  order by g.id desc limit 1
  for no key update /*skip*/
) g
cross join unnest($2::bigint[]) as i (partition_id)
cross join lateral (
  select c.id from waggle.cursor c
  where c.partition_id = i.partition_id and c.group_id >= g.id and c.group_id <= g.id
  order by c.group_id desc limit 1
  for no key update /*skip*/
) c
