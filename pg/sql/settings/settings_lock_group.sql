-- ConfigureGroup, under settings_lock_queue.sql: creates the group's row, or locks it without changing it. One statement, because
-- the group could be deleted between two.
insert into waggle.consumer_group (queue_id, name) values ($1, $2)
on conflict (queue_id, name) do update set paused = false where false
