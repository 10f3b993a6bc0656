- name: a key's signature is not compared
  file: api/sqs/access/verify.go
  old: "!hmac.Equal(expected, s.value)"
  new: "!hmac.Equal(expected, expected)"
  package: api/sqs/access
  test: TestChangedRequestsAreRefused

- name: an unknown key signs with an empty secret
  file: api/sqs/access/access.go
  old: "if !known {"
  new: "if !known && false {"
  package: api/sqs/access
  test: TestWrongSigningIsRefused

- name: a key's tenant is ignored
  file: api/sqs/access/access.go
  old: "Tenant: key.tenant,"
  new: "Tenant: broker.DefaultTenant,"
  package: api/sqs/access
  test: TestEveryActionStaysInItsTenant

- name: a token's tenant is ignored
  file: api/sqs/access/access.go
  old: "caller.Tenant = tenant"
  new: "_ = tenant"
  package: api/sqs/access
  test: TestTokenSelectsTheTenant

- name: a token without a tenant is accepted
  file: api/sqs/access/access.go
  old: "if !valid {"
  new: "if !valid && false {"
  package: api/sqs/access
  test: TestTokenSelectsTheTenant

- name: credentials without a role look up queues
  file: api/sqs/action/grants.go
  old: "return protocol.AccessDenied.Errorf(\"these credentials have no role and no grants\")"
  new: "return nil"
  package: api/sqs/access
  test: TestEachActionNeedsItsRole

- name: roles are not checked
  file: api/sqs/action/grants.go
  old: " && c.Roles.May(level)"
  new: ""
  package: api/sqs/access
  test: TestEachActionNeedsItsRole

- name: a read-only key sends
  file: api/sqs/action/dispatch.go
  old: "return auth.WriteOnly"
  new: "return auth.Public"
  package: api/sqs/access
  test: TestEachActionNeedsItsRole

- name: a write-only key inspects
  file: api/sqs/action/dispatch.go
  old: "return auth.ReadOnly"
  new: "return auth.Public"
  package: api/sqs/access
  test: TestEachActionNeedsItsRole

- name: a read-only key consumes
  file: api/sqs/action/dispatch.go
  old: "return auth.ReadWrite"
  new: "return auth.ReadOnly"
  package: api/sqs/access
  test: TestEachActionNeedsItsRole

- name: a read-write key deletes a queue
  file: api/sqs/action/dispatch.go
  old: "return auth.Admin"
  new: "return auth.ReadWrite"
  package: api/sqs/access
  test: TestEachActionNeedsItsRole

- name: delayed messages skip the grant, rate and switch
  file: feature/timer/held.go
  old: "s.admitPushes(q.Tenant(), len(pushes))"
  new: "ctx.Err()"
  package: feature/timer
  test: TestHoldRefuses

- name: a handle works in another queue
  file: broker/internal/sqs/change.go
  old: "!authentic || receipt.Queue != q.ID()"
  new: "!authentic"
  package: api/sqs/action
  test: TestAHandleWorksOnlyInItsOwnQueue

- name: a handle needs no MAC
  file: broker/wireid/receipt.go
  old: "if !hmac.Equal(raw[receiptBytes:], c.receiptMAC(raw[:receiptBytes])) {"
  new: "if false {"
  package: broker/wireid
  test: TestHandlesOpenOnlyUnchangedAndInTheirInstallation

- name: a superseded handle applies
  file: broker/internal/delivery/receipt.go
  old: "case m.lease != change.Lease && !m.wasGivenBack():"
  new: "case false:"
  package: api/sqs/action
  test: TestHandlesOfAStandardQueue

- name: tenancy by header is accepted
  file: node/sqs.go
  old: 'c.Tenancy && c.JWT.TenantClaim == ""'
  new: 'false'
  package: node
  test: TestSQSSettingsAreValidated

- name: requests are not authenticated
  file: api/sqs/frontend.go
  old: 'Authenticate: authenticator.Authenticate,'
  new: ''
  package: node
  test: TestSQSUsesTheCertificateKeysAndTokensOfTheBroker

- name: expiry is not fenced
  file: pg/sqs_digests_expire.go
  old: 'rows, more, err = sweep.Run(ctx, f, statement("sqs_expire_digests"), sqsExpiryBatch)'
  new: '_ = sweep.Run; err = f.db.pool.QueryRow(ctx, statement("sqs_expire_digests"), sqsExpiryBatch, "{}").Scan(nil, &rows, nil); more = rows == sqsExpiryBatch'
  package: pg
  test: TestExpireSQSDigests

- name: requests are not authenticated
  file: api/sqs/request.go
  old: "; authenticate != nil {"
  new: "; false {"
  package: api/sqs
  test: TestAuthenticationPrecedesDecoding

- name: a list shows another tenant's queues
  file: api/sqs/action/store/list_queues.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: api/sqs/action
  test: TestListQueuesShowsTheTenantsValidNames

- name: another tenant's timer is counted
  file: pg/sql/sqs/count_sqs_messages.sql
  old: "t.tenant = $6::uuid"
  new: "$6::uuid is not null"
  package: api/sqs/action
  test: TestCountsIncludeOnlyHeldTimers

- name: an old signature is accepted
  file: api/sqs/access/verify.go
  old: "now.After(s.signedAt.Add(s.lifetime))"
  new: "false"
  package: api/sqs/access
  test: TestClockTolerance

- name: unparsed query parameters escape the signature
  file: api/sqs/access/access.go
  old: "if err != nil {\n\t\treturn claim{}, mismatch("
  new: "if err != nil && false {\n\t\treturn claim{}, mismatch("
  package: api/sqs/access
  test: TestChangedRequestsAreRefused
