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

- name: a cross-origin form runs an action
  file: internal/frontend/dashboard/dashboard.go
  old: 'browser.IsCrossOrigin(r):'
  new: 'browser.IsCrossOrigin(r) && false:'
  package: internal/frontend/dashboard
  test: TestOnlyAPostFromTheDashboardRunsAnAction

- name: a GET runs an action
  file: internal/frontend/dashboard/actions.go
  old: if v.posted() {
  new: if true {
  package: internal/frontend/dashboard
  test: TestOnlyAPostFromTheDashboardRunsAnAction

- name: a refused token starts a session
  file: internal/frontend/dashboard/session.go
  old: v.ok(err) {
  new: v.ok(err) || true {
  package: internal/frontend/dashboard
  test: TestOnlyAnAcceptedTokenStartsASession

- name: a push item has no header limit
  file: internal/feature/pushitem/check.go
  old: 'headers > MaxHeaders || '
  new: ''
  package: internal/feature/pushitem
  test: TestEachLimitHoldsAtItsBoundary
