-- Before references are written: locks the object $1 unless it is marked. $2 says that these are its last references.
-- A restore can reuse an ID, but not a name.
update waggle.object set complete = $2::boolean where name = $1::text and delete_after is null returning id
