-- ConfigureGroup, under the lock of group $2 of queue $1: counts its pending replays.
select count(*) from waggle.replay r join waggle.consumer_group g on g.name = r.group_name where r.queue_id = $1 and g.id = $2
