-- Insert, after insert_flow.sql: stores the flow's jobs. Locks nothing.
insert into waggle.flow_job (flow, position, state, sealed, body, group_id, partition_id, record_offset, stage, queue, group_name,
                             partition, task)
select i.flow, i.position, i.state, i.sealed, i.body, nullif(i.group_id, 0), nullif(i.partition_id, 0), i.record_offset, i.stage,
       i.queue, i.group_name, i.partition, i.task
from unnest($1::uuid[], $2::int[], $3::text[], $4::boolean[], $5::bytea[], $6::bigint[], $7::bigint[], $8::bigint[], $9::int[],
            $10::text[], $11::text[], $12::text[], $13::text[])
  as i (flow, position, state, sealed, body, group_id, partition_id, record_offset, stage, queue, group_name, partition, task)
