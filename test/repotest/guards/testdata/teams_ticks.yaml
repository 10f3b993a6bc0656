- name: the ticks of a full queue pile up
  file: internal/feature/cron/store/prune.sql
  old: " or f.is_full"
  new: ""
  package: internal/feature/cron
  test: TestTicksThatWaitForAFullQueueAreBounded

- name: another tenant's full queue removes ticks
  file: internal/feature/cron/store/prune.sql
  old: "q.tenant = s.tenant and q.name = s.queue"
  new: "q.name = s.queue limit 1"
  package: internal/feature/cron
  test: TestTicksThatWaitForAFullQueueAreBounded
