-- ReplayForGroups, under replay_lock_groups.sql: counts the pending replays of the groups of queue $1 with the names $2.
select count(*), r.group_name from waggle.replay r where r.queue_id = $1 and r.group_name = any ($2::text[]) group by r.group_name
