- name: an empty secret verifies a signature
  file: feature/connector/webhook/verify.go
  old: "len(key) == 0 || "
  new: ""
  package: feature/connector/webhook
  test: TestAnEmptySecretNeverAuthenticates

- name: an empty token authenticates
  file: feature/connector/webhook/verify.go
  old: if text == "" {
  new: if false {
  package: feature/connector/webhook
  test: TestAnEmptySecretNeverAuthenticates

- name: tenants share idempotency keys
  file: feature/connector/host/enqueue.go
  old: DigestOf(tenant,
  new: DigestOf(broker.DefaultTenant,
  package: feature/connector/host
  test: TestIdempotencyKeysBelongToOneTenantAndSource

- name: a source skips authentication
  file: feature/connector/host/inbound.go
  old: s.config.Auth != nil && !webhook.Verify
  new: false && !webhook.Verify
  package: feature/connector/host
  test: TestRefusedRequestsStoreNothing

- name: the delivery mode is read and changed for another tenant
  file: feature/connector/host/delivery_mode.go
  old: cmp.Or(d.config.Tenant, broker.DefaultTenant)
  new: broker.DefaultTenant
  package: feature/connector/host
  test: TestBrokersWithAnotherFileFollowTheLeader

- name: a spooled request reaches another tenant's source
  file: feature/connector/host/reload.go
  old: s != nil && s.tenant() == tenant
  new: s != nil
  package: feature/connector/host
  test: TestSpooledRequestsAreKeptFromAnotherTenant

- name: a removed source stores another tenant's spooled messages
  file: feature/connector/host/reload.go
  old: e.source.isOf(tenant)
  new: e.source != nil
  package: feature/connector/host
  test: TestARemovedSourceIsKeptForItsSpoolForADay

- name: a RabbitMQ batch is acknowledged although its store failed
  file: feature/connector/amqp/source.go
  old: if err := store(messages); err != nil {
  new: if err := errors.Join(store(messages), last.Ack(true)); err != nil {
  package: feature/connector/amqp
  test: TestABatchIsAcknowledgedOnlyAfterItIsStored
