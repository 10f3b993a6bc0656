-- Commit, in place of commit_member.sql for a restricted sender: one row with member $3 of group $2 of tenant $1, if it exists.
-- Unless the group has Kafka offsets in one of the queues $4, to which the sender commits, the row also has state.Group.Topics,
-- as in read_group.sql. So only a group's first commit to a topic searches the tenant's queues.
select coalesce(m.id, ''), coalesce(m.instance_id, ''), m.pending is true, m.metadata[1],
       coalesce((select g.protocol_type from waggle.kafka_group g where g.tenant = $1 and g.name = $2), ''),
       case when not exists (
         select from waggle.consumer_group o
         join waggle.partition p on p.queue_id = o.queue_id
         join waggle.cursor c on c.partition_id = p.id and c.group_id = o.id
         where o.queue_id = any ($4::bigint[]) and o.name = $2 and c.kafka_offset is not null
       ) then array(
         select q.name from waggle.queue q join waggle.consumer_group o on o.queue_id = q.id and o.name = $2
         where q.tenant = $1 and q.options @> '{"kafka": true}' and o.id > 0
         order by (select true from waggle.partition p join waggle.cursor c on c.partition_id = p.id and c.group_id = o.id
                   where p.queue_id = q.id and c.kafka_offset is not null limit 1) nulls last
         fetch first row with ties) end
from (select) always
left join waggle.kafka_member m on m.tenant = $1 and m.group_name = $2 and m.id = $3
