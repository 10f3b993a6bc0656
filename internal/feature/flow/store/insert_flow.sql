-- Insert: stores a flow unless its ID is taken. One without jobs has ended. Runs after the partition locks.
insert into waggle.flow (ref, tenant, bytes, stage, running, continues, id, name, owner, queues, stage_sizes, singles, ended_at)
values ($1, $2, $3, $4, $5::int, $6, $7, $8, $9, $10, $11, $12, case when $5::int = 0 then now() end)
on conflict do nothing
