-- Mark: share-locks the state row, and locks those of the objects $1 that are unmarked and that no writer holds.
select o.id from waggle.object o
where (select true from waggle.object_state for share) and o.id = any ($1::bigint[]) and o.delete_after is null
order by o.id for update of o skip locked
