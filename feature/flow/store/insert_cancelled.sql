-- InsertCancelled: stores an awaited flow without jobs that is cancelled, with ref $1, unless tenant $2 has the ID $3. It waits for a
-- submission of that ID that has not committed.
insert into waggle.flow (ref, tenant, id, bytes, stage, running, continues, cancelled, awaited, name, owner, queues, stage_sizes, singles,
                         ended_at)
values ($1, $2, $3, 0, 0, 0, false, true, true, '', '', '{}', '{0}', '{false}', now())
on conflict do nothing
