- name: a scan reads another tenant's keys
  file: internal/feature/kv/store/scan.sql
  old: tenant = $1
  new: "$1::uuid is not null"
  package: internal/feature/kv
  test: TestTenantsAndNamespacesAreIsolated

- name: a get reads another tenant's key
  file: internal/feature/kv/store/read.sql
  old: (tenant, namespace, key) = (k.tenant, k.namespace, k.key)
  new: (namespace, key) = (k.namespace, k.key)
  package: internal/feature/kv
  test: TestTenantsAndNamespacesAreIsolated

- name: keys are locked in request order
  file: internal/feature/kv/store/lock.sql
  old: "order by tenant, namespace collate \"C\", key collate \"C\""
  new: ""
  package: internal/feature/kv
  test: TestKeysAreLockedInOrderBeforeTheyAreRead

- name: expiry removes live keys
  file: internal/feature/kv/store/expire.sql
  old: expires_at <= now()
  new: expires_at is not null
  package: internal/feature/kv
  test: TestExpiryRemovesOnlyExpiredUnlockedKeys

- name: a write ignores the expected version
  file: internal/feature/kv/operation.go
  old: "case mismatch:"
  new: "case false:"
  package: internal/feature/kv
  test: TestWriteConditions

- name: a tenant exceeds its key quota
  file: internal/feature/kv/request.go
  old: e.added > e.room
  new: "false"
  package: internal/feature/kv
  test: TestLimits

- name: a row keeps the buffer of the request that wrote it
  file: internal/feature/kv/operation.go
  old: bytes.Clone(o.Value)
  new: bytes.TrimSpace(o.Value)
  package: internal/feature/kv
  test: TestARowSharesNoMemoryWithTheRequestThatWroteIt
