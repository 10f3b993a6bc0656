-- Update, after the gate: locks the row of node IDs, which it creates if necessary, and returns them.
insert into waggle.setting as s (name, value) values ('kafka:nodes', '[]')
on conflict (name) do update set changed_at = clock_timestamp()
returning s.value
