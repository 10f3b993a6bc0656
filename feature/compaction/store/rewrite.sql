-- Rewrite, after lockCounters: gives the segments at ($2, $3) the sizes $7 and bodies $8, if they still have the size $4,
-- format $5 and body length $6 that the job has read. A length of 0 stands for a segment that had no body any more.
-- Deletes their removals of index $1 if those still hold the positions $9, queues segments with a time $10 for merging, and
-- tells the statistics. Returns the input rows that it wrote, counted from 0. Locks the segment rows.
-- The marked comment stores the highest timestamps $11, if the schema has that column.
with input as materialized (
  select * from unnest($2::bigint[], $3::bigint[], $4::int[], $5::smallint[], $6::int[], $7::int[], $8::bytea[], $9::text[],
                       $10::timestamptz[], $11::bigint[])
    with ordinality as i (partition_id, base_offset, old_size, format, old_bytes, size, body, positions, merge_at, max_timestamp, ord)
), written as (
  update waggle.segment s set size = i.size, body = i.body,
    max_timestamp = coalesce(nullif(i.max_timestamp, 0), s.max_timestamp)
  from input i
  cross join lateral (
    select o.ctid as place from waggle.segment o where o.partition_id = i.partition_id and o.base_offset = i.base_offset limit 1
  ) o
  where s.ctid = o.place and s.size = i.old_size and s.format = i.format and octet_length(s.body) = i.old_bytes
  returning i.ord, s.partition_id, s.base_offset, s.count, i.body is null as emptied,
            i.old_bytes - coalesce(octet_length(i.body), 0) as freed
), done as materialized (
  select i.partition_id, i.base_offset, i.positions, i.merge_at from input i
  where i.old_bytes = 0 or i.ord = any (array(select w.ord from written w))
), settled as (
  delete from waggle.compaction_removal where ctid = any (array(
    select (select r.ctid from waggle.compaction_removal r
            where r.index_id = $1::bigint and r.partition_id = d.partition_id
              and r.base_offset between d.base_offset and d.base_offset and r.positions = d.positions::int4multirange
            order by r.base_offset desc limit 1)
    from done d))
), queued as (
  insert into waggle.compaction_empty (index_id, due_at, partition_id, base_offset)
  select $1, d.merge_at, d.partition_id, d.base_offset from done d where d.merge_at is not null
  on conflict do nothing
), counted as (
  -- The next count sees to segments that are not counted yet.
  update waggle.partition_stat s
  set gone_segments = s.gone_segments + c.segments, gone_messages = s.gone_messages + c.messages,
      gone_bytes = s.gone_bytes + c.bytes
  from (
    select w.partition_id, count(*) filter (where w.emptied) as segments,
           coalesce(sum(w.base_offset + w.count - greatest(w.base_offset, l.live_offset)) filter (where w.emptied), 0) as messages,
           sum(w.freed) as bytes
    from written w
    left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = w.partition_id limit 1) l on true
    where w.base_offset < (select x.next from waggle.partition_stat x where x.partition_id = w.partition_id)
    group by w.partition_id
  ) c
  where s.partition_id = any (array[c.partition_id])
), told as (
  insert into waggle.touched (partition_id) select distinct w.partition_id from written w
)
select w.ord::int - 1 from written w
