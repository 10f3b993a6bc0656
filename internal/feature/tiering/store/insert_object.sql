-- InsertObject: registers an upload, if $4 is the recorded location. Locks the state row against lock_state.sql.
insert into waggle.object (name, queue_id, size)
select $1::text, $2::bigint, $3::bigint from waggle.object_state t where t.location = $4::text for key share
returning id
