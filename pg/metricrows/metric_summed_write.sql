-- RollUpMetrics: in the transaction that sums a part of the hour $1 up, whose queues up to $2 are done then. Locks the setting's row, after the sums.
insert into waggle.setting (name, value) values ('metrics_summed', jsonb_build_object('hour', $1::timestamptz, 'queue', $2::bigint))
on conflict (name) do update set value = excluded.value, changed_at = clock_timestamp()
