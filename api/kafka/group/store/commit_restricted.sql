-- Commit, in place of commit_member.sql for a restricted sender: one row with member $3 of group $2 of tenant $1, if it exists.
-- Unless the group has Kafka offsets in one of the queues $4, to which the sender commits, the row also has state.Group.Topics,
-- as in read_group.sql. So only a group's first commit to a topic searches the tenant's queues.
select coalesce(m.id, ''), coalesce(m.instance_id, ''), m.pending is true, m.digest, m.metadata[1],
       coalesce((select g.protocol_type from waggle.kafka_group g where g.tenant = $1 and g.name = $2), ''),
       case when not exists (
         select from waggle.consumer_group o
         cross join lateral (select p.id from waggle.partition p where p.queue_id = o.queue_id offset 0) p
         cross join lateral (
           select c.kafka_offset from waggle.cursor c
           where c.partition_id = p.id and c.group_id between o.id and o.id order by c.group_id desc limit 1
         ) c
         where o.queue_id = any ($4::bigint[]) and o.name = $2 and c.kafka_offset is not null
       ) then array(
         select q.name from waggle.queue q
         cross join lateral (select o.id from waggle.consumer_group o where o.queue_id = q.id and o.name = $2 limit 1) o
         where q.tenant = $1 and q.options @> '{"kafka": true}' and o.id > 0
         order by (select true from waggle.partition p
                   cross join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = o.id limit 1) c
                   where p.queue_id = q.id and c.kafka_offset is not null limit 1) nulls last
         fetch first row with ties) end
from (select) always
left join waggle.kafka_member m on m.tenant = $1 and m.group_name = $2 and m.id = $3
