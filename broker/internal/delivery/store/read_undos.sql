-- ReadUndos, under lock_group.sql: the undos of job $2 in queue $1, latest first, and then its mark. Their names are after $3 and up to
-- $4. The mark's body can be large, so it is left out until the last undo is next. Locks nothing.
select s.name, s.state, s.sealed,
       case when s.name <> $4::text or count(*) filter (where s.state = 'waiting') over () <= 1 then s.body end
from (select * from waggle.job_step s where s.queue_id = $1 and s.job = $2 and s.name > $3::text and s.name <= $4 offset 0) s
order by s.name = $4, s.ordinal desc, s.name
