-- FinishUploads: sets whether the objects $1 are complete ($4), if $5 is the recorded location. A row is inserted again if a
-- restore has lost it, or if it was deleted while its broker was frozen. Locks the state row's key, and the objects.
insert into waggle.object (name, queue_id, size, complete)
select n.name, n.queue_id, n.size, n.complete
from unnest($1::text[], $2::bigint[], $3::bigint[], $4::boolean[]) as n (name, queue_id, size, complete)
where (select t.location = $5::text from waggle.object_state t for key share)
on conflict (name) do update set complete = true where excluded.complete
