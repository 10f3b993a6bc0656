- name: a KV rider writes for the default tenant
  file: api/riders.go
  old: parts.KV.Prepare(ctx, x.tenant,
  new: parts.KV.Prepare(ctx, broker.DefaultTenant,
  package: api
  test: TestFeatureRoutesUseTheTenantOfTheRequest

- name: an ephemeral request is forwarded without its tenant
  file: api/ephemeral_forward.go
  old: ', "X-Queen-Tenant": e.r.Header["X-Queen-Tenant"]'
  new: ""
  package: internal/feature/ephemeral
  test: TestEphemeralQueuesSpanBrokers
