-- ForgetInherited: forgets the unused objects of other clusters than $1. They never gain a reference. Locks their rows.
-- scans object: an operator's command, which concerns all objects
delete from waggle.object o
where split_part(o.name, '/', 1) <> all ($1::text[]) and (select true from waggle.segment s where s.object_id = o.id limit 1) is null
