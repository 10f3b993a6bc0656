- name: an in-process push uses the default tenant
  file: internal/frontend/inprocess/direct.go
  old: 'Push(ctx, d.Tenant,'
  new: 'Push(ctx, broker.DefaultTenant,'
  package: internal/frontend/inprocess
  test: TestDirectActsOnlyForItsTenant

- name: an in-process pop uses the default tenant
  file: internal/frontend/inprocess/direct.go
  old: 'Tenant: d.Tenant,'
  new: 'Tenant: broker.DefaultTenant,'
  package: internal/frontend/inprocess
  test: TestDirectActsOnlyForItsTenant

- name: the dashboard drops the tenant header
  file: internal/frontend/dashboard/visit.go
  old: r.Header.Add(client.TenantHeader, tenant)
  new: _ = tenant
  package: internal/frontend/dashboard
  test: TestTheAPISeesOnlyTheUsersTokenAndTenant

- name: tenants share cached group lists
  file: internal/frontend/dashboard/lag_cache.go
  old: v.r.Header.Values(client.TenantHeader)
  new: client.TenantHeader
  package: internal/frontend/dashboard
  test: TestCachedGroupListsAreKeptPerTenant

- name: a refused token starts a session
  file: internal/frontend/dashboard/session.go
  old: v.ok(err) {
  new: v.ok(err) || true {
  package: internal/frontend/dashboard
  test: TestOnlyAnAcceptedTokenStartsASession
