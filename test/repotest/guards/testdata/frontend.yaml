- name: an in-process push uses the default tenant
  file: api/inprocess/direct.go
  old: 'Push(ctx, d.Tenant,'
  new: 'Push(ctx, broker.DefaultTenant,'
  package: api/inprocess
  test: TestDirectActsOnlyForItsTenant

- name: an in-process pop uses the default tenant
  file: api/inprocess/direct.go
  old: 'Tenant: d.Tenant,'
  new: 'Tenant: broker.DefaultTenant,'
  package: api/inprocess
  test: TestDirectActsOnlyForItsTenant

- name: the dashboard drops the tenant header
  file: api/dashboard/visit.go
  old: r.Header.Add(client.TenantHeader, tenant)
  new: _ = tenant
  package: api/dashboard
  test: TestTheAPISeesOnlyTheUsersTokenAndTenant

- name: tenants share cached group lists
  file: api/dashboard/lag_cache.go
  old: v.r.Header.Values(client.TenantHeader)
  new: client.TenantHeader
  package: api/dashboard
  test: TestCachedGroupListsAreKeptPerTenant

- name: a refused token starts a session
  file: api/dashboard/session.go
  old: v.ok(err) {
  new: v.ok(err) || true {
  package: api/dashboard
  test: TestOnlyAnAcceptedTokenStartsASession
