-- Flush (b) while nobody else seems to append to the same partitions: flush_append.sql for one segment a partition ($1 to $9, an
-- entry each), at two thirds of its price. It writes where everything is as the broker knows it: the partition was locked by (a), its
-- head is the known one (-1: any), the queue has the options and the write format. Answers what it wrote; the full statement says what was
-- the matter with the others. The marked comments are part of the statement in some flushes (pg/flush_variant.go).
insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body /*+ , producers +*/
                            /*time , max_timestamp time*/ /*object , object_id, stored_bytes object*/)
select p.partition_id, coalesce(h.base_offset + h.count, 0),
       greatest(clock_timestamp(), h.created_at, case when h.created_at > clock_timestamp() + interval '1 s' then
         date_trunc('milliseconds', h.created_at) + interval '1 ms' * mod(
           floor(date_part('epoch', clock_timestamp()) * 10)::bigint - floor(date_part('milliseconds', h.created_at))::bigint, 1000)
       end),
       p.count, p.size, p.format, p.ids, p.body
       /*+ , nullif(p.producers, '') +*/ /*time , nullif(p.max_timestamp, 0) time*/
       /*object , nullif(p.object_id, 0), nullif(p.stored_bytes, 0) object*/
from unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::smallint[], $5::bigint[], $6::int[], $7::int[], $8::bytea[], $9::bytea[]
            /*+ , $10::bytea[] +*/ /*time , $11::bigint[] time*/ /*object , $12::bigint[], $13::int[] object*/)
  as p (partition_id, queue_id, version, format, known, count, size, ids, body /*+ , producers +*/
          /*time , max_timestamp time*/ /*object , object_id, stored_bytes object*/)
cross join lateral (
  select from waggle.queue q where q.id = p.queue_id and q.version = p.version and q.write_format = p.format limit 1
) q
left join lateral (
  select s.base_offset, s.count, s.created_at from waggle.segment s
  where s.partition_id = p.partition_id order by s.base_offset desc limit 1
) h on true
where (p.partition_id in (select l::bigint from unnest(string_to_array(nullif(current_setting('waggle.locked'), ''), ',')) l)) is true
  and (p.known < 0 or p.known = coalesce(h.base_offset + h.count, 0))
returning partition_id, base_offset, created_at
