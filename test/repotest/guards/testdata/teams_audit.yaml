- name: the trail shows other tenants
  file: internal/feature/audittrail/store/list.sql
  old: "w.tenant = $1::uuid"
  new: "$1::uuid is not null"
  package: internal/feature/audittrail
  test: TestTrail

- name: the trail always shows the cluster
  file: internal/feature/audittrail/store/list.sql
  old: "and $2::boolean"
  new: "and $2::boolean is not null"
  package: internal/feature/audittrail
  test: TestTrail

- name: a tenant's admin sees changes to the cluster
  file: api/audit.go
  old: "!x.tenantFromToken && "
  new: ""
  package: test/audittest
  test: TestEveryChangeIsAudited

- name: the trail needs no admin role
  file: api/auth/level.go
  old: "below == \"audit\""
  new: "false"
  package: test/audittest
  test: TestEveryChangeIsAudited

- name: a page of the trail is unbounded
  file: internal/feature/audittrail/list.go
  old: "1), MaxPage)"
  new: "1), 1000)"
  package: internal/feature/audittrail
  test: TestTrail

- name: audit values are unbounded
  file: internal/feature/audittrail/entry.go
  old: "room < 0"
  new: "false"
  package: internal/feature/audittrail
  test: TestEntriesAreBounded

- name: audit texts are unbounded
  file: internal/feature/audittrail/entry.go
  old: "len(text) <= maxTextBytes"
  new: "true"
  package: internal/feature/audittrail
  test: TestEntriesAreBounded

- name: unchanged settings are audited
  file: internal/feature/audittrail/entry.go
  old: "len(before)+len(after) == 0"
  new: "false"
  package: internal/feature/audittrail
  test: TestTrail

- name: a change that was rolled back is logged
  file: internal/domain/audit/stage.go
  old: "case err != nil:"
  new: "case false:"
  package: internal/feature/audittrail
  test: TestTrail

- name: a batch commits without its audit entry
  file: internal/domain/audit/stage.go
  old: "Insert(ctx, tx, r.work.state(Partial, staging.counts))"
  new: "Insert(ctx, tx)"
  package: internal/feature/audittrail
  test: TestTrail

- name: audit lines are sampled
  file: internal/feature/audittrail/recorder.go
  old: "core.Enabled(zap.InfoLevel)"
  new: "false"
  package: internal/feature/audittrail
  test: TestTrail

- name: every standalone Kafka commit is audited
  file: internal/frontend/kafka/audit.go
  old: "!c.conn.standalone[request.Group]"
  new: "true"
  package: test/audittest
  test: TestEveryChangeIsAudited

- name: preferred log lines are unbounded
  file: internal/lib/logbuffer/logbuffer.go
  old: " || w.preferredSize+charge > w.limit"
  new: ""
  package: internal/lib/logbuffer
  test: TestOtherLinesDoNotDisplacePreferredOnes
