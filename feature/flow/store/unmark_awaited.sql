-- UnmarkAwaited, under lock.sql: records that no job waits for the flows $1 any more.
update waggle.flow set awaited = false
where ctid = any (array(select (select f.ctid from waggle.flow f where f.ref = i.ref and f.awaited is true) from unnest($1::uuid[]) as i (ref)))
