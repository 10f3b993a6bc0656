-- ForgetBeacons: deletes the rows of the folder $1 that are not among the listed beacons $2. They stay for a day, because an
-- upload that arrives late must not look like another database's. Locks beacon rows.
delete from waggle.object_beacon
where starts_with(name, $1::text) and name <> all ($2::text[]) and created_at < now() - interval '1 day'
