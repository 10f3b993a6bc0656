-- Update, under lock_group.sql: deletes the members $3.
delete from waggle.kafka_member where tenant = $1 and group_name = $2 and id = any ($3::text[])
