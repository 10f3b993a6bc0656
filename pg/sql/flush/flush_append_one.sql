-- Flush (b) for a single segment ($1 to $9) whose IDs the caller compares: flush_append.sql with $12 false, at a third of its price.
with head as materialized (
  select coalesce(h.base_offset + h.count, 0) as next,
         greatest(clock_timestamp(), h.created_at, case when h.created_at > clock_timestamp() + interval '1 s' then
           date_trunc('milliseconds', h.created_at) + interval '1 ms' * mod(
             floor(date_part('epoch', clock_timestamp()) * 10)::bigint - floor(date_part('milliseconds', h.created_at))::bigint, 1000)
         end) as stamp,
         case when current_setting('waggle.locked') = ''
              then case when q.version is not null and (select true from waggle.partition p where p.id = $1::bigint) then 1 else 2 end
              when q.version = $3::bigint and q.write_format = $4::int then 0
              else 3 end as outcome
  from (select) as one
  left join waggle.queue q on q.id = $2::bigint
  left join (
    select s.base_offset, s.count, s.created_at from waggle.segment s where s.partition_id = $1::bigint order by s.base_offset desc limit 1
  ) h on true
), appended as (
  insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body /*time , max_timestamp time*/)
  select $1, h.next, h.stamp, $6::int, $7::int, $4, $8::bytea, $9::bytea /*time , $10::bigint time*/ from head h where h.outcome = 0
)
select 0, h.outcome, h.next, h.stamp, null::int, null::bytea from head h
union all
select 0, -1, s.base_offset, s.created_at, s.count, s.ids from waggle.segment s
where s.partition_id = $1 and s.base_offset >= $5::bigint and $5 >= 0 and (select h.outcome = 0 from head h)
