-- AddBlock: no record of partition $1 from offset $2 and below $3 has a timestamp above $4. A lost block is computed again, so the
-- commit waits for no disk or standby. Locks only the new row.
insert into waggle.timestamp_block (partition_id, first_offset, next_offset, max_timestamp)
select $1::bigint, $2::bigint, $3::bigint, $4::bigint from set_config('synchronous_commit', 'off', true)
on conflict do nothing
