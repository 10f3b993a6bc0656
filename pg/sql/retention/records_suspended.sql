-- Records: whether queue $1 has a suspended job whose payload begins with the mark $2. Locks nothing.
select (select true from waggle.replay r
        where r.queue_id = $1 and r.due_at = 'infinity' and substring(r.payload for length($2::bytea)) = $2
        order by r.group_name limit 1) is not null
