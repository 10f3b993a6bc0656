- name: pending replays of all queues are listed as lagging
  file: admin/replays.go
  old: 'grant.From(ctx)'
  new: 'grant.All()'
  package: test/granttest
  test: TestGrantsCoverReplaysAndSharedTimers

- name: a producer without a subject reads timers
  file: api/timers.go
  old: 'hasOwn := x.producerSub != ""'
  new: 'hasOwn := true'
  package: test/granttest
  test: TestGrantsCoverReplaysAndSharedTimers

- name: every producer replaces the timer of a batch
  file: api/grants.go
  old: 'x.identity.Grants.Allows(grant.ToUseKV(namespace))'
  new: 'true'
  package: test/granttest
  test: TestGrantsCoverReplaysAndSharedTimers

- name: the grant for batches opens all timers
  file: api/grants.go
  old: '(operation.Key, keyPrefix)'
  new: '(operation.Key, "")'
  package: test/granttest
  test: TestGrantsCoverReplaysAndSharedTimers

- name: a namesake locks out a group without topics
  file: internal/frontend/kafka/group/permit.go
  old: 'g.ProtocolType == consumerProtocol'
  new: 'true'
  package: internal/frontend/kafka
  test: TestGrantsKeepGroupsApart
