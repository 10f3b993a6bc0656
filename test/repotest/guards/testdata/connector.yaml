- name: tenants share idempotency keys
  file: internal/feature/connector/host/enqueue.go
  old: DigestOf(tenant,
  new: DigestOf(broker.DefaultTenant,
  package: internal/feature/connector/host
  test: TestIdempotencyKeysBelongToOneTenantAndSource

- name: a source forgets a key within its window
  file: internal/feature/connector/host/store/record.sql
  old: k.expires_at <= clock_timestamp()
  new: 'true'
  package: internal/feature/connector/host
  test: TestAnIdempotencyKeyLastsForItsWindow

- name: a source skips authentication
  file: internal/feature/connector/host/inbound.go
  old: s.config.Auth != nil && !webhook.Verify
  new: false && !webhook.Verify
  package: internal/feature/connector/host
  test: TestRefusedRequestsStoreNothing

- name: an old Stripe signature is accepted
  file: internal/feature/connector/webhook/verify.go
  old: time.Since(time.Unix(seconds, 0)).Abs() <= tolerance
  new: seconds > 0
  package: internal/feature/connector/webhook
  test: TestOnlyValidCredentialsAreAccepted

- name: idempotency keys are locked in request order
  file: internal/feature/connector/host/store/record.sql
  old: " order by digest"
  new: ""
  package: internal/feature/connector/host
  test: TestIdempotencyKeysAreLockedInSortedOrder
