- name: the paused list has other tenants' queues
  file: pg/sql/admin/list_paused.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/frontend/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: dead letters of other tenants are counted
  file: pg/sql/admin/dead_letters_by_queue.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/frontend/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: another tenant's Kafka members are listed
  file: pg/sql/kafka/kafka_member_list.sql
  old: "k.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/frontend/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: another tenant's SQS messages are counted
  file: api/status_protocols.go
  old: "CountSQSMessages(x.r.Context(), x.tenant,"
  new: "CountSQSMessages(x.r.Context(), broker.DefaultTenant,"
  package: internal/frontend/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: creating a queue changes an existing one
  file: broker/configure.go
  old: "req.CreateOnly && !created"
  new: "false"
  package: internal/frontend/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: creating a schedule replaces an existing one
  file: internal/feature/cron/cron.go
  old: "d.CreateOnly && !created"
  new: "false"
  package: internal/frontend/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: an assignment is read past its end
  file: admin/kafka_members.go
  old: "int64(count) > int64(len(rest)/intSize)"
  new: "false"
  package: admin
  test: TestAnAssignmentIsReadOnlyIfItIsComplete

- name: a seek creates a deleted group again
  file: internal/frontend/dashboard/forms.go
  old: "if _, err := v.groupSettings(); err != nil {"
  new: "if _, err := v.groupSettings(); false {"
  package: internal/frontend/dashboard
  test: TestDashboardManagesQueuesAndGroups
