-- DeleteQueue: whether the tables of schema steps 29, 30, 32 and 35 exist. Locks nothing.
select to_regclass('waggle.task') is not null, to_regclass('waggle.task_metric') is not null, to_regclass('waggle.job_step') is not null,
       to_regclass('waggle.job_message') is not null
