-- Records: the floor falls where the last queue of a later format was deleted or taken back. Changes the gate's row only then; records_gate has
-- locked it.
-- scans queue: it takes one row from the end of queue_format
update waggle.gate g set record_floor = f.needed
from (
  select greatest(
    (select read_floor from waggle.queue where read_floor > 1 order by read_floor desc limit 1), 1,
    (select coalesce(max((value #>> '{}')::int), 1) from waggle.setting where name = 'record_format')) as needed
) f
where g.record_floor > f.needed
