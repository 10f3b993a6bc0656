alter table waggle.segment drop column if exists producers;
alter table waggle.broker drop column if exists kafka;
