- name: a former leader appends alerts
  file: internal/feature/alert/job.go
  old: "j.fenced.Join(ctx, tx); err != nil"
  new: "j.fenced.Join(ctx, tx); false && err != nil"
  package: internal/feature/alert
  test: TestAFormerLeaderPushesNothing

- name: an outdated state is written
  file: internal/feature/alert/store/state_write.sql
  old: "::bigint = $2::bigint"
  new: "::bigint >= $2::bigint"
  package: internal/feature/alert
  test: TestAnOutdatedStateIsNotWritten

- name: two tenants share a subject
  file: internal/feature/alert/text.go
  old: "if tenant == broker.DefaultTenant {"
  new: "if true || tenant == broker.DefaultTenant {"
  package: internal/feature/alert
  test: TestQueueAlertsCoverAllTenants

- name: another tenant's queue passes for the alert queue
  file: internal/feature/alert/checks.go
  old: "return tenant == broker.DefaultTenant &&"
  new: "return (true || tenant == broker.DefaultTenant) &&"
  package: internal/feature/alert
  test: TestTheAlertQueueCausesNoAlerts

- name: the alert queue's destination causes alerts
  file: internal/feature/alert/cluster.go
  old: "if settings.carriesAlerts("
  new: "if false && settings.carriesAlerts("
  package: internal/feature/alert
  test: TestTheAlertQueueCausesNoAlerts

- name: the alert queue's lag causes alerts
  file: internal/feature/alert/checks.go
  old: "if !settings.carriesAlerts(l.Tenant, l.Queue)"
  new: "if true"
  package: internal/feature/alert
  test: TestTheAlertQueueCausesNoAlerts

- name: a problem fires at once
  file: internal/feature/alert/state.go
  old: "now.Sub(a.Since) >= settings.After"
  new: "true"
  package: internal/feature/alert
  test: TestAProblemMustLastAndMustStayAway

- name: a short gap resolves an alert
  file: internal/feature/alert/state.go
  old: ">= settings.recovery()"
  new: ">= 0"
  package: internal/feature/alert
  test: TestAProblemMustLastAndMustStayAway

- name: an unknown subject is resolved
  file: internal/feature/alert/state.go
  old: "seen.partial || seen.unknown[subject]"
  new: "seen.partial"
  package: internal/feature/alert
  test: TestAnUnknownSubjectNeitherFiresNorResolves

- name: alerts are unbounded
  file: internal/feature/alert/state.go
  old: "case room > 0:"
  new: "case room > -1000:"
  package: internal/feature/alert
  test: TestOneAlertStandsForThoseBeyondTheLimit

- name: unsent messages are unbounded
  file: internal/feature/alert/job.go
  old: "len(current.Unsent) < maxUnsent"
  new: "true"
  package: internal/feature/alert
  test: TestChecksPauseWhileTooManyMessagesWait

- name: a run reads all dead letters
  file: internal/feature/alert/checks.go
  old: "for range letterPages {"
  new: "for range 1000 * letterPages {"
  package: internal/feature/alert
  test: TestALongScanOfDeadLettersSpansRuns

- name: a slow check does not rest
  file: internal/feature/alert/job.go
  old: "if !time.Now().Before(c.next)"
  new: "if true"
  package: internal/feature/alert
  test: TestASlowCheckRests

- name: a stopped broker is lost
  file: internal/feature/alert/cluster.go
  old: "if row.Left || replaced"
  new: "if replaced"
  package: internal/feature/alert
  test: TestOnlyABrokerThatDisappearedIsLost

- name: a restarted broker is lost
  file: internal/feature/alert/cluster.go
  old: "if row.Left || replaced"
  new: "if row.Left || false && replaced"
  package: internal/feature/alert
  test: TestOnlyABrokerThatDisappearedIsLost

- name: brokers are lost after an outage
  file: internal/feature/alert/cluster.go
  old: "reconnecting && !dead"
  new: "false && reconnecting"
  package: internal/feature/alert
  test: TestOnlyABrokerThatDisappearedIsLost
