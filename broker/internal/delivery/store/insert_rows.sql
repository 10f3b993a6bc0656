-- Change.Queue, under lock_group.sql: the new rows of group $1.
insert into waggle.open_message (group_id, id, partition_id, first_offset, members, hashes, leased, rejected, attempts, failures,
                                 expiries, due_at, first_delivered_at, lease, last_error, replayed, stamp
                                 /*tracked , cancelled, redelivered_at tracked*/ /*routed , task, task_value routed*/)
select $1::bigint, i.*
from unnest($2::bigint[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bytea[], $7::boolean[], $8::boolean[], $9::int[], $10::int[],
            $11::int[], $12::timestamptz[], $13::timestamptz[], $14::uuid[], $15::bytea[], $16::boolean[], $17::timestamptz[]
            /*tracked , $18::boolean[], $19::timestamptz[] tracked*/
            /*routed , $20::text[], $21::bytea[] routed*/) as i
