drop table if exists waggle.task_metric, waggle.task_worker;

alter table if exists waggle.task drop column if exists registered_at;
