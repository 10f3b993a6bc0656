-- NextObject: the first object of queue $1 after ID $2 that a segment names. Locks nothing.
select o.id, o.name, o.queue_id, o.size from waggle.object o
where o.queue_id = $1::bigint and o.id > $2::bigint and (select true from waggle.segment s where s.object_id = o.id limit 1)
order by o.id limit 1
