drop table if exists waggle.deferred_job;
drop table if exists waggle.dropped_range;
drop table if exists waggle.idle_period;
drop table if exists waggle.idle_run;
