- name: a dead letter of another tenant is found by ID
  file: pg/sql/consume/find_dead_letter.sql
  old: q.tenant = $2::uuid
  new: $2::uuid is not null
  package: feature/admin
  test: TestLookupsStayWithinTheTenant

- name: a message of another tenant is found by ID
  file: pg/sql/admin/message_places.sql
  old: q.tenant = $1
  new: $1::uuid is not null
  package: feature/admin
  test: TestLookupsStayWithinTheTenant

- name: a version scan reads the partitions of another tenant
  file: feature/admin/store/versions_positions.sql
  old: where queue_id = $1 and id >= $2
  new: where id >= $2
  package: feature/admin
  test: TestLookupsStayWithinTheTenant

- name: a purge empties the queues of other tenants
  file: pg/sql/retention/empty_queue_page.sql
  old: q.id = $1
  new: $1::bigint is not null
  package: broker
  test: TestAppendPurgeAndRejectStayWithinTheTenant

- name: an append mixes the messages of two tenants
  file: broker/internal/commit/append.go
  old: "Tenant: m.Tenant"
  new: "Tenant: contract.DefaultTenant"
  package: broker
  test: TestAppendPurgeAndRejectStayWithinTheTenant

- name: a header overrides the tenant claim
  file: api/authenticate_tenant.go
  old: "!blank(value) && !strings.EqualFold(value, id.Tenant)"
  new: false && !strings.EqualFold(value, id.Tenant)
  package: api
  test: TestTenantClaimCoversEveryRoute

- name: a tenant token reaches cluster-wide routes
  file: api/authenticate_tenant.go
  old: if !found.Scoped {
  new: if false {
  package: api
  test: TestTenantClaimCoversEveryRoute

- name: a purge needs no admin role
  file: api/auth/level.go
  old: "case below == \"purge\":"
  new: "case false:"
  package: api/auth
  test: TestLevelOfFeatureRoutes

- name: undoing a claim ends another lease
  file: pg/sql/consume/undo_claims.sql
  old: c.lease = $1
  new: $1::uuid is not null
  package: pg
  test: TestUndoClaimsEndsOnlyItsOwnLease

- name: a stale lease isolates a message
  file: broker/internal/ack/redelivery.go
  old: "cursor.Lease != lease"
  new: "false"
  package: broker
  test: TestRedeliveryReviewNeedsTheCurrentLease

- name: a stale spool checkpoint is accepted
  file: feature/spool/store/spool_advance.sql
  old: where s.value ->> 'stored' = $2::text
  new: where true
  package: feature/spool/store
  test: TestSpoolCheckpointIsFenced

- name: the fence without WAL functions takes no lock
  file: pg/sql/cluster/leader_fence_without_wal.sql
  old: for share of l
  new: ""
  package: pg
  test: TestTheFenceWithoutWALFunctionsHoldsOffANewTerm
