-- Assignment: that of member $3 in generation $4. No row if the group has moved on. Locks nothing.
select coalesce(m.assignment, '')
from waggle.kafka_group g, waggle.kafka_member m
where g.tenant = $1 and g.name = $2 and g.generation = $4 and g.assigned and m.tenant = $1 and m.group_name = $2 and m.id = $3
