-- Totals: the objects by cluster ID, queue and mark. Locks nothing.
-- scans object: the totals are exact
select split_part(o.name, '/', 1), o.queue_id, count(*), sum(o.size)::bigint, min(o.delete_after)
from waggle.object o
where o.complete or o.delete_after is not null or (select true from waggle.segment s where s.object_id = o.id limit 1)
group by 1, 2, o.delete_after is null
