drop table if exists waggle.deferred_job;
drop table if exists waggle.dropped_range;
drop table if exists waggle.idle_period;
drop table if exists waggle.idle_run;
drop table if exists waggle.unique_job;
drop table if exists waggle.flow;
drop table if exists waggle.flow_job;
alter table waggle.broker drop column if exists connections;
alter table waggle.consumer_group drop column if exists flows;
