drop table if exists waggle.task_worker;
