- name: a tenant reads the activity of another's group
  file: internal/feature/groupstats/store/find_group.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/groupstats
  test: TestActivityIsStoredAndExpires

- name: an idle broker writes the activity of groups
  file: internal/feature/groupstats/store/write.go
  old: "if len(groups) == 0 {\n\t\treturn nil\n"
  new: "if false {\n\t\treturn nil\n"
  package: internal/feature/groupstats
  test: TestActivityIsStoredAndExpires

- name: Kafka members are workers of another tenant's queue
  file: internal/feature/groupstats/store/kafka_members.sql
  old: " and q.tenant = i.tenant"
  new: ""
  package: internal/feature/groupstats
  test: TestEveryWayToConsumeIsCounted

- name: Kafka members are workers of topics that they do not read
  file: internal/feature/groupstats/store/kafka_members.sql
  old: "m.metadata[1]) > 0"
  new: "m.metadata[1]) >= 0"
  package: internal/feature/groupstats
  test: TestEveryWayToConsumeIsCounted

- name: the counts of groups grow without bound
  file: internal/domain/tally/tally.go
  old: "*used+bytes > maxBytes"
  new: "false"
  package: internal/domain/tally
  test: TestASheetIsBounded

- name: one group's workers take all memory
  file: internal/domain/tally/worker.go
  old: "len(s.workers[group]) >= maxWorkers || "
  new: ""
  package: internal/domain/tally
  test: TestASheetIsBounded

- name: a search in dead letters reads any number of bytes
  file: admin/dead_letter_search.go
  old: "letterScanBytes = 32 << 20\n\tletterScanTime  = 2 * time.Second"
  new: "letterScanBytes = 1 << 30\n\tletterScanTime = time.Hour"
  package: internal/frontend/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: pending counts and searches reach other tenants
  file: admin/pending.go
  old: "r.db.ListQueues(ctx, tenant, given(name))"
  new: "r.db.ListAllQueues(ctx)"
  package: internal/frontend/dashboard
  test: TestDashboardManagesQueuesAndGroups
