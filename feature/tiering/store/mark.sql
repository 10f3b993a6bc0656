-- Mark, under lock_objects.sql. Only a later statement sees the references of the writers that held those locks. The delay
-- counts from the later of the database's time and the store's time $2.
update waggle.object o
set marked_at = greatest(statement_timestamp(), $2::timestamptz),
    delete_after = greatest(statement_timestamp(), $2::timestamptz) + (select delete_delay from waggle.object_state)
where o.ctid = any (array(select n.ctid from waggle.object n where n.id = any ($1::bigint[]) order by n.id))
  and (select true from waggle.segment s where s.object_id = o.id limit 1) is null
