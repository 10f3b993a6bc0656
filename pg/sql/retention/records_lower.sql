-- Records: the floor falls where the last queue of a later format was deleted or taken back. Changes the gate's row only then; records_gate has
-- locked it.
-- scans queue: the floor is the highest format of any queue, and the search ends at the first that needs it
update waggle.gate g set record_floor = f.needed
from (
  select greatest(
    coalesce((select read_floor from waggle.queue where read_floor >= (select record_floor from waggle.gate) limit 1),
             (select max(read_floor) from waggle.queue), 1),
    (select coalesce(max((value #>> '{}')::int), 1) from waggle.setting where name = 'record_format')) as needed
) f
where g.record_floor > f.needed
