drop table if exists waggle.replayed_job;
