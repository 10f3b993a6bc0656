- name: an empty secret verifies a signature
  file: internal/feature/connector/webhook/verify.go
  old: "len(key) == 0 || "
  new: ""
  package: internal/feature/connector/webhook
  test: TestAnEmptySecretNeverAuthenticates

- name: an empty token authenticates
  file: internal/feature/connector/webhook/verify.go
  old: if text == "" {
  new: if false {
  package: internal/feature/connector/webhook
  test: TestAnEmptySecretNeverAuthenticates

- name: tenants share idempotency keys
  file: internal/feature/connector/host/enqueue.go
  old: DigestOf(tenant,
  new: DigestOf(broker.DefaultTenant,
  package: internal/feature/connector/host
  test: TestIdempotencyKeysBelongToOneTenantAndSource

- name: a source skips authentication
  file: internal/feature/connector/host/inbound.go
  old: s.config.Auth != nil && !webhook.Verify
  new: false && !webhook.Verify
  package: internal/feature/connector/host
  test: TestRefusedRequestsStoreNothing

- name: the delivery mode is read and changed for another tenant
  file: internal/feature/connector/host/delivery_mode.go
  old: cmp.Or(d.config.Tenant, broker.DefaultTenant)
  new: broker.DefaultTenant
  package: internal/feature/connector/host
  test: TestBrokersWithAnotherFileFollowTheLeader

- name: a spooled request reaches another tenant's source
  file: internal/feature/connector/host/reload.go
  old: s != nil && s.tenant() == tenant
  new: s != nil
  package: internal/feature/connector/host
  test: TestSpooledRequestsAreKeptFromAnotherTenant

- name: a removed source stores another tenant's spooled messages
  file: internal/feature/connector/host/reload.go
  old: e.source.isOf(tenant)
  new: e.source != nil
  package: internal/feature/connector/host
  test: TestARemovedSourceIsKeptForItsSpoolForADay

- name: a RabbitMQ batch is acknowledged although its store failed
  file: internal/feature/connector/amqp/source.go
  old: if err := store(messages); err != nil {
  new: if err := errors.Join(store(messages), last.Ack(true)); err != nil {
  package: internal/feature/connector/amqp
  test: TestABatchIsAcknowledgedOnlyAfterItIsStored
