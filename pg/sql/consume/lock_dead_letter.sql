-- takeDeadLetter: locks the dead letter $1, so that bury.sql cannot move it before take_dead_letter.sql addresses it by ctid.
select from waggle.dead_letter d where d.id between $1::bigint and $1 order by d.id limit 1 for update
