-- FindExposure, while the floor is below $1: whether a flow is unfinished or a unique value is recent, and whether a queue of one of
-- the priorities $3 has the group $2 with key delivery. The leader renews check_at while a value's job is known. Locks nothing.
-- scans flow: it runs at a start, and once an hour
-- scans consumer_group: it runs at a start, and once an hour
select g.system_floor < $1::int and (
         exists (select from waggle.flow f where (f.ended_at is null or f.failed > 0 and not f.continues) and not f.cancelled)
         or exists (select from waggle.unique_job u where u.check_at > now() - interval '1 hour')),
       g.system_floor < $1::int and exists (
         select from waggle.consumer_group c
         where c.name = $2::text and c.delivery = 'key'
           and (select substring(q.name from '\.([a-z]+)$') from waggle.queue q where q.id = c.queue_id) = any ($3::text[]))
from waggle.gate g
