-- MarkUnknown: inserts marked rows for the names $1 with the sizes $2. Another database wrote them, so they count as older
-- than every beacon. Share-locks the state row.
insert into waggle.object (name, size, queue_id, created_at, marked_at, delete_after)
select n.name, n.size, 0, 'epoch', now(), now() + (select delete_delay from waggle.object_state for share)
from unnest($1::text[], $2::bigint[]) as n (name, size)
on conflict (name) do nothing
