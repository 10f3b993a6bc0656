alter table if exists waggle.cursor drop column if exists stamp;
alter table if exists waggle.open_message drop column if exists stamp;
alter table if exists waggle.replay drop column if exists stamp;
alter table if exists waggle.timer drop column if exists stamp;
alter table if exists waggle.archive drop column if exists stamp;
