# SQS authentication: signatures, tokens, the keys file, tenants and roles.

- name: a key's signature is not compared
  file: internal/frontend/sqs/access/verify.go
  old: "!hmac.Equal(expected, s.value)"
  new: "!hmac.Equal(expected, expected)"
  package: internal/frontend/sqs/access
  test: TestChangedRequestsAreRefused

- name: a signature for another service is accepted
  file: internal/frontend/sqs/access/verify.go
  old: "s.service != service"
  new: "false"
  package: internal/frontend/sqs/access
  test: TestWrongSigningIsRefused

- name: an old signature is accepted
  file: internal/frontend/sqs/access/verify.go
  old: "now.After(s.signedAt.Add(s.lifetime))"
  new: "false"
  package: internal/frontend/sqs/access
  test: TestClockTolerance

- name: a signature from the future is accepted
  file: internal/frontend/sqs/access/verify.go
  old: "now.Before(s.signedAt.Add(-clockTolerance))"
  new: "false"
  package: internal/frontend/sqs/access
  test: TestClockTolerance

- name: the target need not be signed
  file: internal/frontend/sqs/access/verify.go
  old: "len(r.Header.Values(\"X-Amz-Target\")) > 0"
  new: "false"
  package: internal/frontend/sqs/access
  test: TestTargetMustBeSigned

- name: the host need not be listed as signed
  file: internal/frontend/sqs/access/verify.go
  old: "[]string{\"host\"}"
  new: "[]string{}"
  package: internal/frontend/sqs/access
  test: TestMalformedAuthorizationIsRefused

- name: the signer skips a signed User-Agent
  file: internal/frontend/sqs/access/verify.go
  old: "signed.Header[name] = r.Header.Values(name)"
  new: "signed.Header[http.CanonicalHeaderKey(name)] = r.Header.Values(name)"
  package: internal/frontend/sqs/access
  test: TestBotocoreSignaturesAreAccepted

- name: a presigned URL lives longer than a week
  file: internal/frontend/sqs/access/signature.go
  old: " || s.lifetime > maxExpires"
  new: ""
  package: internal/frontend/sqs/access
  test: TestPresignedURLsExpire

- name: a presigned URL takes unsigned second values
  file: internal/frontend/sqs/access/signature.go
  old: "len(query[name]) != 1"
  new: "len(query[name]) == 0"
  package: internal/frontend/sqs/access
  test: TestChangedRequestsAreRefused

- name: any number of headers is signed
  file: internal/frontend/sqs/access/signature.go
  old: "len(headers) > maxSignedHeaders || "
  new: ""
  package: internal/frontend/sqs/access
  test: TestMalformedAuthorizationIsRefused

- name: unparsed query parameters escape the signature
  file: internal/frontend/sqs/access/access.go
  old: "if err != nil {\n\t\treturn claim{}, mismatch("
  new: "if err != nil && false {\n\t\treturn claim{}, mismatch("
  package: internal/frontend/sqs/access
  test: TestChangedRequestsAreRefused

- name: an unknown key signs with an empty secret
  file: internal/frontend/sqs/access/access.go
  old: "if !known {"
  new: "if !known && false {"
  package: internal/frontend/sqs/access
  test: TestWrongSigningIsRefused

- name: a key's tenant is ignored
  file: internal/frontend/sqs/access/access.go
  old: "Tenant: key.tenant,"
  new: "Tenant: broker.DefaultTenant,"
  package: internal/frontend/sqs/access
  test: TestEveryActionStaysInItsTenant

- name: a token's tenant is ignored
  file: internal/frontend/sqs/access/access.go
  old: "caller.Tenant = tenant"
  new: "_ = tenant"
  package: internal/frontend/sqs/access
  test: TestTokenSelectsTheTenant

- name: a token without a tenant is accepted
  file: internal/frontend/sqs/access/access.go
  old: "if !valid {"
  new: "if !valid && false {"
  package: internal/frontend/sqs/access
  test: TestTokenSelectsTheTenant

- name: a short secret is accepted
  file: internal/frontend/sqs/access/keys.go
  old: "len(value) >= minSecretBytes && "
  new: ""
  package: internal/frontend/sqs/access
  test: TestMistakesInTheKeysFileAreNamed

- name: a variable's name becomes a secret
  file: internal/frontend/sqs/access/keys.go
  old: "strings.Contains(value, \"${\") || "
  new: ""
  package: internal/frontend/sqs/access
  test: TestMistakesInTheKeysFileAreNamed

- name: half of a keys file is used
  file: internal/frontend/sqs/access/reload.go
  old: "a.latest != previous || "
  new: "a.latest != previous && false || "
  package: internal/frontend/sqs/access
  test: TestHalfWrittenFileIsNotUsed

- name: a broken keys file is logged at every read
  file: internal/frontend/sqs/access/reload.go
  old: " || a.latest == a.settled"
  new: ""
  package: internal/frontend/sqs/access
  test: TestBrokenFileKeepsTheKeysAndIsLoggedOnce

- name: credentials without a role look up queues
  file: internal/frontend/sqs/action/grants.go
  old: "return protocol.AccessDenied.Errorf(\"these credentials have no role and no grants\")"
  new: "return nil"
  package: internal/frontend/sqs/access
  test: TestEachActionNeedsItsRole

- name: roles are not checked
  file: internal/frontend/sqs/action/grants.go
  old: " && c.Roles.May(level)"
  new: ""
  package: internal/frontend/sqs/access
  test: TestEachActionNeedsItsRole

- name: a read-only key sends
  file: internal/frontend/sqs/action/dispatch.go
  old: "return auth.WriteOnly"
  new: "return auth.Public"
  package: internal/frontend/sqs/access
  test: TestEachActionNeedsItsRole

- name: a write-only key inspects
  file: internal/frontend/sqs/action/dispatch.go
  old: "return auth.ReadOnly"
  new: "return auth.Public"
  package: internal/frontend/sqs/access
  test: TestEachActionNeedsItsRole

- name: a read-only key consumes
  file: internal/frontend/sqs/action/dispatch.go
  old: "return auth.ReadWrite"
  new: "return auth.ReadOnly"
  package: internal/frontend/sqs/access
  test: TestEachActionNeedsItsRole

- name: a read-write key deletes a queue
  file: internal/frontend/sqs/action/dispatch.go
  old: "return auth.Admin"
  new: "return auth.ReadWrite"
  package: internal/frontend/sqs/access
  test: TestEachActionNeedsItsRole
