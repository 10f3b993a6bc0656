- name: each refusal causes a token request
  file: internal/lib/tokencache/tokencache.go
  old: "case c.refused && age >= c.refusalDelay:"
  new: "case c.refused:"
  package: internal/lib/tokencache
  test: TestContinuingRefusalsCauseFewRequests

- name: a late refusal discards the new token
  file: internal/lib/tokencache/tokencache.go
  old: "token == nil || token != c.token"
  new: "token == nil"
  package: internal/lib/tokencache
  test: TestALateRefusalKeepsTheNewToken

- name: old refusals delay the replacement of a revoked token
  file: internal/lib/tokencache/tokencache.go
  old: "if time.Since(c.refusedAt) > quietPeriod {"
  new: "if false {"
  package: internal/lib/tokencache
  test: TestARevokedTokenIsReplacedAtOnce

- name: a failing token endpoint is called for each attempt
  file: internal/lib/tokencache/tokencache.go
  old: "c.retryAt = time.Now().Add(c.failureDelay)"
  new: "c.retryAt = time.Now()"
  package: internal/lib/tokencache
  test: TestAFailingEndpointIsSpared

- name: a tls block is accepted for a plaintext URL
  file: internal/feature/connector/tls.go
  old: "u.Scheme == plaintext {"
  new: "u.Scheme == plaintext && false {"
  package: internal/feature/connector
  test: TestSecuritySettingsThatCannotWorkAreRejected

- name: NATS credentials appear in errors
  file: internal/feature/connector/nats_login.go
  old: "d.secrets = append(d.secrets, jwt, seed)"
  new: ""
  package: internal/feature/connector
  test: TestNATSCredentialsAreMasked
