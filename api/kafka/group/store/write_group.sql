-- Update, under lock_group.sql.
update waggle.kafka_group
set token = $3, check_at = $4, phase = $5, generation = $6, protocol_type = $7, protocol = $8, leader = $9, assigned = $10,
    deadline = $11, not_before = $12
where tenant = $1 and name = $2
