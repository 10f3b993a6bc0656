- name: a scan of open messages keeps every key
  file: admin/open_states.go
  old: "len(s.heads) >= maxTrackedKeys"
  new: "false"
  package: admin
  test: TestAScanOfManyKeysIsBoundedAndFindsTheBusiest

- name: cancellations are counted for another tenant
  file: pg/sql/admin/cancelled_counts.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: admin
  test: TestCancelledMessagesAreNotPending

- name: the delivery status ignores the broker's memory
  file: admin/delivery_open.go
  old: "jobinfo.DefaultMaxOpen), highest)"
  new: "jobinfo.DefaultMaxOpen))"
  package: admin
  test: TestDeliveryNamesThePartitionThatTheEffectiveLimitStops

- name: an alert shows an encrypted key
  file: internal/domain/health/open_limit.go
  old: "case k.Encrypted:"
  new: "case false:"
  package: internal/domain/health
  test: TestAStoppedPartitionIsNamedWithItsKeyAndLimit

- name: a copy leaves cancellations behind
  file: cli/internal/queuecopy/groups.go
  old: "g.eachCopiedPartition(ctx, g.copyCancellations)"
  new: "nil"
  package: cli/internal/queuecopy
  test: TestCopyOfGroups

- name: a copy discards the target's cancellations
  file: cli/internal/queuecopy/groups.go
  old: "len(g.target.cancelled[partition]) > 0"
  new: "false"
  package: cli/internal/queuecopy
  test: TestCopyOfGroups

- name: a history below a second deletes the history
  file: cli/group_configure.go
  old: "*c.History%time.Second != 0"
  new: "false"
  package: cli
  test: TestBadJobNamesAndSettingsSendNothing
