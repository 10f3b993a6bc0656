-- Update, under lock_group.sql: gives static member $3 the ID $4. It keeps its assignment.
update waggle.kafka_member set id = $4 where tenant = $1 and group_name = $2 and id = $3
