-- ConfigureGroup, under the lock of group $2 of queue $1: counts its pending replays.
select count(*) from waggle.replay r
where r.queue_id = $1 and r.group_name = (select g.name from waggle.consumer_group g where g.id = $2)
