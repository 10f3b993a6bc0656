alter table waggle.segment drop column if exists producers;
