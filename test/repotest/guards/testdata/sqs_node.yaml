- name: access keys are ignored without authentication
  file: node/sqs.go
  old: 'if !c.authenticates() {'
  new: 'if false {'
  package: node
  test: TestSQSSettingsAreValidated

- name: tenancy by header is accepted
  file: node/sqs.go
  old: 'c.Tenancy && c.JWT.TenantClaim == ""'
  new: 'false'
  package: node
  test: TestSQSSettingsAreValidated

- name: the keys file is not checked at startup
  file: internal/frontend/sqs/frontend.go
  old: 'return access.CheckFile(path)'
  new: 'return nil'
  package: node
  test: TestSQSSettingsAreValidated

- name: a refused URL is logged with its password
  file: node/sqs.go
  old: 'secreturl.Show(sqs.Advertise), err.Error()'
  new: 'sqs.Advertise, err.Error()'
  package: node
  test: TestSQSSettingsAreValidated

- name: the listener opens before its migration
  file: node/sqs.go
  old: 'step: migration.SQS'
  new: 'step: migration.SQS - 10'
  package: node
  test: TestTheSQSListenerOpensAfterFinalize

- name: an address in use is not found before finalizing
  file: node/frontends.go
  old: 'open = l.checkAddress'
  new: 'open = func(context.Context) error { return nil }'
  package: node
  test: TestSQSSettingsStopStartup

- name: requests are not authenticated
  file: internal/frontend/sqs/frontend.go
  old: 'Authenticate: authenticator.Authenticate,'
  new: ''
  package: node
  test: TestSQSUsesTheCertificateKeysAndTokensOfTheBroker

- name: keys are not reloaded
  file: internal/frontend/sqs/frontend.go
  old: 'authenticator.Run(ctx)'
  new: 'ctx.Err()'
  package: node
  test: TestSQSUsesTheCertificateKeysAndTokensOfTheBroker

- name: the certificate is not used
  file: internal/frontend/sqs/frontend.go
  old: 'host.TLS,'
  new: 'nil,'
  package: node
  test: TestSQSUsesTheCertificateKeysAndTokensOfTheBroker

- name: every host is allowed
  file: node/sqs.go
  old: 'browser.ParseHosts(n.sqsHosts())'
  new: 'browser.ParseHosts(nil)'
  package: node
  test: TestSQSFollowsTheAdvertisedURLRegionAndBrowserLists

- name: live digests are deleted
  file: pg/sql/sqs/sqs_expire_digests.sql
  old: 'where expires_at <= now()'
  new: 'where true'
  package: pg
  test: TestExpireSQSDigests

- name: expiry waits for a send
  file: pg/sql/sqs/sqs_expire_digests.sql
  old: ' for update skip locked'
  new: ''
  package: pg
  test: TestExpireSQSDigests

- name: expiry is unbounded
  file: pg/sql/sqs/sqs_expire_digests.sql
  old: 'limit $1'
  new: 'limit 2 * $1'
  package: pg
  test: TestExpireSQSDigests

- name: expiry is not fenced
  file: pg/sqs_digests_expire.go
  old: 'f.execCount('
  new: 'f.db.execCount('
  package: pg
  test: TestExpireSQSDigests
