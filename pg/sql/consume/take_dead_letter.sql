-- ReplayDeadLetter: removes the dead letter $1, if it is still there, in the transaction that appends it anew. Locks its row.
delete from waggle.dead_letter
where ctid = (select d.ctid from waggle.dead_letter d where d.id between $1::bigint and $1 order by d.id limit 1)
returning id
