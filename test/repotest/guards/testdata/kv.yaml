- name: a scan reads another tenant's keys
  file: feature/kv/store/scan.sql
  old: tenant = $1
  new: "$1::uuid is not null"
  package: feature/kv
  test: TestTenantsAndNamespacesAreIsolated

- name: a get reads another tenant's key
  file: feature/kv/store/read.sql
  old: (tenant, namespace, key) = (k.tenant, k.namespace, k.key)
  new: (namespace, key) = (k.namespace, k.key)
  package: feature/kv
  test: TestTenantsAndNamespacesAreIsolated

- name: expiry removes live keys
  file: feature/kv/store/expire.sql
  old: expires_at <= now()
  new: expires_at is not null
  package: feature/kv
  test: TestExpiryRemovesOnlyExpiredUnlockedKeys
