-- Cycle: deletes keys, under the locks of stream_query_hold.sql.
delete from waggle.stream_state
where ctid = any (array(
  select (select s.ctid from waggle.stream_state s
          where s.query_id = $1::uuid and s.partition_id = $2::bigint and s.key between i.key and i.key order by s.key desc limit 1)
  from unnest($3::bytea[]) as i (key)))
