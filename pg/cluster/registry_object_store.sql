-- Admit: broker $1 reads from the object store $2. Locks its row if that is news.
update waggle.broker set object_store = $2 where start_id = $1 and object_store is distinct from $2
