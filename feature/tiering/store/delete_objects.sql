-- DeleteObjects: forgets the objects $1, which the store has deleted. Locks their rows.
delete from waggle.object where name = any ($1::text[]) and (delete_after is not null) is true
