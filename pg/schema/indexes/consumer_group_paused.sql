-- For listing the paused groups, which most dashboard pages do.
create index concurrently if not exists consumer_group_paused on waggle.consumer_group (paused) where paused
