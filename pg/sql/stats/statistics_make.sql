-- Statistics.Pass, before statistics_lock: makes the rows of partitions $1 that have none, in id order. It locks those
-- partitions against a deletion, which could not see the new rows.
insert into waggle.partition_stat (partition_id, queue_id)
select p.id, p.queue_id
from waggle.partition p
where p.id = any ($1::bigint[])
  and (select true from waggle.partition_stat s where s.partition_id >= p.id and s.partition_id <= p.id
       order by s.partition_id desc limit 1) is null
order by p.id
for key share of p
on conflict (partition_id) do nothing
