-- Expire, from schema step 27 on: a condition that keeps the outcomes which a flow has yet to copy.
and case when h.state <> '' and (select g.flows from waggle.consumer_group g where g.id = r.group_id) then (
  select true from waggle.flow_job j
  where j.partition_id = h.partition_id and j.group_id = h.group_id and j.state in ('running', 'replayed')
    and j.record_offset >= h.first_offset and j.record_offset < h.first_offset + 64
    and h.members & (1::bigint << (j.record_offset % 64)::int) <> 0
  order by j.state, j.record_offset limit 1) end is null
