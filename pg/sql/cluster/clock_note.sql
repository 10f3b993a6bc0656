-- NoteClock: the server's clock has shown the time $1 after a step forward. Locks the row.
insert into waggle.setting as s (name, value, changed_at) values ('clock:shown', 'null', $1)
on conflict (name) do update set changed_at = greatest(s.changed_at, excluded.changed_at)
