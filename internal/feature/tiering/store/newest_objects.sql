-- NewestObjects: the last $1 objects that a segment names. Locks nothing.
select o.id, o.name, o.queue_id, o.size from waggle.object o
where (select true from waggle.segment s where s.object_id = o.id limit 1)
order by o.id desc limit $1::int
