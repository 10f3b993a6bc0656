-- InsertObject: registers an upload, if $4 is the recorded location. Share-locks the state row.
insert into waggle.object (name, queue_id, size)
select $1::text, $2::bigint, $3::bigint from waggle.object_state t where t.location = $4::text for share
