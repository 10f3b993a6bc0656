- name: open messages are listed for another tenant
  file: pg/sql/admin/open_view_group.sql
  old: q.tenant = $1
  new: $1::uuid is not null
  package: admin
  test: TestOpenMessagesStayWithinTheTenantAndGroup

- name: the list has the open messages of other groups
  file: pg/sql/admin/open_view_rows.sql
  old: where o.group_id = $1
  new: where $1::bigint is not null
  package: admin
  test: TestOpenMessagesStayWithinTheTenantAndGroup

- name: retry and dead-letter ignore the tenant of the request
  file: api/open_messages.go
  old: message.Tenant = x.tenant
  new: message.Tenant = broker.DefaultTenant
  package: api
  test: TestOpenMessageRoutesUseTheTenantOfTheRequest

- name: a page of open messages reads any amount of the log
  file: admin/open_messages.go
  old: lister.bytes >= maxBytes
  new: maxBytes < 0
  package: admin
  test: TestOpenMessagesArePagedAndBounded

- name: statistics miss messages that are settled behind a stuck one
  file: pg/sql/stats/statistics_walk.sql
  old: or t.by_message and
  new: or false and
  package: admin
  test: TestStatisticsNoticeMessagesSettledBehindAStuckOne

- name: a group is described for another tenant
  file: pg/sql/admin/describe_group.sql
  old: where q.tenant = $1
  new: where $1::uuid is not null
  package: admin
  test: TestOpenMessagesStayWithinTheTenantAndGroup
