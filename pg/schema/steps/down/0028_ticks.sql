alter table if exists waggle.schedule drop column if exists fired_until, drop column if exists last_message;
