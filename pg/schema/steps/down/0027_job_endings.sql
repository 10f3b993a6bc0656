drop table if exists waggle.deferred_job;
drop table if exists waggle.dropped_range;
