-- UsedObjects: the first $2 objects after ID $1 that a segment names. Locks nothing.
select o.id, o.name, o.queue_id, o.size from waggle.object o
where o.id > $1::bigint and (select true from waggle.segment s where s.object_id = o.id limit 1)
order by o.id limit $2::int
