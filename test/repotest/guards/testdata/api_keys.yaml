- name: a tenant lists other tenants' API keys
  file: feature/apikey/store/list.sql
  old: "or tenant = $1"
  new: "or true"
  package: feature/apikey
  test: TestATenantsAdminReachesOnlyItsKeys

- name: a tenant lists operator keys
  file: feature/apikey/store/list.sql
  old: "or not operator"
  new: "or true"
  package: feature/apikey
  test: TestATenantsAdminReachesOnlyItsKeys

- name: a tenant changes another tenant's API key
  file: feature/apikey/store/get.sql
  old: "tenant = $1"
  new: "(tenant = $1 or true)"
  package: feature/apikey
  test: TestATenantsAdminReachesOnlyItsKeys

- name: a tenant changes an operator key
  file: feature/apikey/admin.go
  old: " || key.Operator && !a.scope.Cluster"
  new: ""
  package: feature/apikey
  test: TestATenantsAdminReachesOnlyItsKeys

- name: a tenant creates an operator key
  file: feature/apikey/rules.go
  old: "request.Operator && !scope.Cluster"
  new: "false"
  package: feature/apikey
  test: TestATenantsAdminReachesOnlyItsKeys

- name: a tenant's admin key is an operator key
  file: feature/apikey/rules.go
  old: "scope.Cluster && request.Role"
  new: "request.Role"
  package: feature/apikey
  test: TestATenantsAdminReachesOnlyItsKeys

- name: a revocation leaves the validity open
  file: internal/domain/keyset/keyset.go
  old: "if after[hash] == nil {"
  new: "if after[hash] == nil && false {"
  package: internal/domain/keyset
  test: TestValidityEndsWithItsSecret

- name: an expiry leaves the validity open
  file: internal/domain/keyset/keyset.go
  old: "time.Until(key.Until), made.end"
  new: "time.Until(key.Until), func() {}"
  package: internal/domain/keyset
  test: TestValidityEndsWithItsSecret

- name: an API key's tenant needs the tenant claim
  file: api/auth/tenant.go
  old: "!id.IsKey() && "
  new: ""
  package: feature/apikey
  test: TestKeysInACluster

- name: a skipped path covers API keys
  file: api/auth/grants.go
  old: "within(path, \"/api/v1/api-keys\")"
  new: "false"
  package: api/auth
  test: TestKeyRoutesCannotBeSkipped

- name: a tenant names another in a request for API keys
  file: api/api_keys.go
  old: "!scope.Cluster && tenant != scope.Tenant"
  new: "false"
  package: feature/apikey
  test: TestKeysInACluster

- name: a proxy's tenant manages all API keys
  file: api/api_keys.go
  old: " && !s.tenancy"
  new: ""
  package: feature/apikey
  test: TestKeysInACluster

- name: a tenant's API key reads the cluster
  file: api/authenticate_tenant.go
  old: "!hasTenants && tenant == broker.DefaultTenant"
  new: "(true || !hasTenants && tenant == broker.DefaultTenant)"
  package: feature/apikey
  test: TestKeysInACluster

- name: the default tenant's API key changes the cluster
  file: api/authenticate_tenant.go
  old: " && auth.LevelOf(x.R.Method, x.Path) == auth.ReadOnly"
  new: ""
  package: feature/apikey
  test: TestKeysInACluster

- name: a long poll outlasts its API key
  file: api/internal/web/authenticate_validity.go
  old: "x.Identity.Validity, cancel"
  new: "x.Identity.Validity, func() {}"
  package: feature/apikey
  test: TestKeysInACluster

- name: a rotation extends a secret
  file: feature/apikey/rules.go
  old: "secret.Until.After(overlapEnd)"
  new: "true"
  package: feature/apikey
  test: TestARotationExtendsNoSecret

- name: the poll ignores an earlier version of the API keys
  file: feature/apikey/service.go
  old: "*loaded == mark"
  new: "loaded.Version >= mark.Version"
  package: feature/apikey
  test: TestThePollFollowsARestore

- name: an upload outlasts its API key
  file: api/internal/web/body.go
  old: "err == nil && x.KeyHasEnded()"
  new: "false"
  package: feature/apikey
  test: TestKeysInACluster

- name: the end of an API key drops consumed messages
  file: api/pop.go
  old: "x.MustRespond()"
  new: ""
  package: api
  test: TestAPopWhoseKeyEndsReportsWhatHasCommitted
