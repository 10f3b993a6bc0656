- name: a replaced inbox claim completes its row
  file: client/inbox/sql/complete.sql
  old: '"claim_token" = $2'
  new: '$2::uuid is not null'
  package: client/inbox
  test: TestTheWritesOfAReplacedClaimAreRolledBack

- name: a replaced outbox claim finishes its row
  file: feature/outbox/store/own_finish.sql
  old: '"claim_token" = $2'
  new: '$2::uuid is not null'
  package: feature/outbox
  test: TestOnlyTheCurrentClaimFinishesARow

- name: a replaced outbox claim deletes its row
  file: feature/outbox/store/own_delete.sql
  old: '"claim_token" = $2'
  new: '$2::uuid is not null'
  package: feature/outbox
  test: TestOnlyTheCurrentClaimFinishesARow

- name: rows go to the default tenant
  file: feature/outbox/move.go
  old: cmp.Or(r.Config.Tenant, broker.DefaultTenant)
  new: broker.DefaultTenant
  package: feature/outbox
  test: TestRowsReachTheirTenantOnceAndInSequenceOrder

- name: pruning deletes unsent rows
  file: internal/storage/usertable/store/prune_outbox.sql
  old: '"state" = ''sent'''
  new: 'true'
  package: internal/storage/usertable/store
  test: TestPruningAnOutboxRemovesOnlyOldSentRows

- name: an inbox row is acknowledged before it is on disk
  file: internal/storage/usertable/store/receive.sql
  old: "'off', 'on')"
  new: "'off', 'off')"
  package: internal/storage/usertable/store
  test: TestAnInboxRowIsCommittedSynchronously
