- name: a push ignores the size limit
  file: broker/flight.go
  old: "p.refuseIfFull(f.l)"
  new: "_ = p"
  package: internal/feature/sizelimit
  test: TestAFullQueueRefusesOnEveryBrokerUntilItHasRoom

- name: a peer does not notice a full queue
  file: internal/feature/sizelimit/store/mark.sql
  old: "q.version + 1"
  new: "q.version"
  package: internal/feature/sizelimit
  test: TestAFullQueueRefusesOnEveryBrokerUntilItHasRoom

- name: the size of another tenant's queue is read
  file: pg/sql/stats/size_list.sql
  old: "tenant = $4::uuid"
  new: "$4::uuid is not null"
  package: internal/feature/sizelimit
  test: TestAFullQueueRefusesOnEveryBrokerUntilItHasRoom

- name: a bundle ignores the size limit
  file: broker/size_limit.go
  old: "if u.ignoreSizeLimit {"
  new: "if true {"
  package: internal/feature/sizelimit
  test: TestEveryWriterAtAFullQueue

- name: a full queue refuses its own consumers
  file: broker/size_limit.go
  old: "s.queue.id == q.id"
  new: "false"
  package: internal/feature/sizelimit
  test: TestEveryWriterAtAFullQueue

- name: a full queue refuses spooled messages
  file: internal/feature/spool/store.go
  old: "IgnoreSizeLimit: true"
  new: "IgnoreSizeLimit: false"
  package: internal/feature/sizelimit
  test: TestEveryWriterAtAFullQueue

- name: timers of a full queue block the others
  file: internal/feature/timer/store/store.go
  old: "len(except) > 0"
  new: "false"
  package: internal/feature/sizelimit
  test: TestEveryWriterAtAFullQueue

- name: a queue is marked for outdated options
  file: internal/feature/sizelimit/store/mark.sql
  old: " and q.version = m.version"
  new: ""
  package: internal/feature/sizelimit
  test: TestOutdatedDecisionsChangeNothing

- name: messages are dropped while retention is off
  file: internal/feature/sizelimit/store/due.sql
  old: "not j.enabled"
  new: "false"
  package: internal/feature/sizelimit
  test: TestOutdatedDecisionsChangeNothing

- name: dropOldest drops by partition
  file: internal/feature/sizelimit/store/oldest.sql
  old: "order by s.created_at, s.id"
  new: "order by s.id"
  package: internal/feature/sizelimit
  test: TestDropOldestKeepsTheNewestOfAllPartitions

- name: dropOldest counts what it has dropped as stored
  file: internal/feature/sizelimit/store/oldest.sql
  old: "s.segments - s.gone_segments"
  new: "s.segments"
  package: internal/feature/sizelimit
  test: TestDropOldestKeepsTheNewestOfAllPartitions

- name: an outbox row overtakes a held row of its key
  file: internal/feature/outbox/full.go
  old: " || h.keys[m.Source.Key]"
  new: ""
  package: internal/feature/outbox
  test: TestRoutedRowsKeepTheirOrderAtAFullQueue

- name: reject is accepted without retention
  file: broker/internal/options/size.go
  old: "policy.HasRetention()"
  new: "true"
  package: broker/internal/options
  test: TestRejectNeedsRetention
