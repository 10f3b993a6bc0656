# Grants and API keys in the Kafka and SQS protocols.

- name: an undeclared Kafka request gets grants
  file: internal/frontend/kafka/grants.go
  old: "resources[key] == undeclared"
  new: "false"
  package: internal/frontend/kafka
  test: TestAnUndeclaredRequestTypeIsClosedToGrants

- name: any grant allows every topic
  file: internal/frontend/kafka/grants.go
  old: "c.grants.Allows(need)"
  new: "!c.grants.Empty()"
  package: internal/frontend/kafka
  test: TestGrantsCoverEveryRequest

- name: Metadata lists the topics of other teams
  file: internal/frontend/kafka/metadata.go
  old: "!c.sees(topic.Name)"
  new: "false"
  package: internal/frontend/kafka
  test: TestGrantsKeepTopicsAndProducersApart

- name: a topic ID reveals its name
  file: internal/frontend/kafka/metadata.go
  old: " && c.sees(details.Name)"
  new: ""
  package: internal/frontend/kafka
  test: TestGrantsKeepTopicsAndProducersApart

- name: any grant deletes a topic by ID
  file: internal/frontend/kafka/topic_delete.go
  old: "grant.ToManage(topic.Name)"
  new: "grant.ToSee(topic.Name)"
  package: internal/frontend/kafka
  test: TestGrantsKeepTopicsAndProducersApart

- name: a producer chooses the settings of a topic
  file: internal/frontend/kafka/topic_create.go
  old: "hasDefaults && s"
  new: "hasDefaults || s"
  package: internal/frontend/kafka
  test: TestGrantsKeepTopicsAndProducersApart

- name: subscriptions do not protect a group
  file: internal/frontend/kafka/group/permit.go
  old: "m.Subscription"
  new: "m.Assignment"
  package: internal/frontend/kafka
  test: TestGrantsKeepGroupsApart

- name: offsets do not protect a group
  file: internal/frontend/kafka/group/permit.go
  old: "len(g.Topics) > 0"
  new: "false"
  package: internal/frontend/kafka
  test: TestGrantsKeepGroupsApart

- name: an HTTP group opens the Kafka group of its name
  file: internal/frontend/kafka/group/store/read_group.sql
  old: "nulls last"
  new: "nulls first"
  package: internal/frontend/kafka
  test: TestGrantsKeepGroupsApart

- name: a commit skips the check of its group
  file: internal/frontend/kafka/group/offsets.go
  old: "permit == nil"
  new: "true"
  package: internal/frontend/kafka
  test: TestGrantsKeepGroupsApart

- name: a heartbeat skips the check of its member
  file: internal/frontend/kafka/group/heartbeat.go
  old: "permit != nil"
  new: "false"
  package: internal/frontend/kafka
  test: TestGrantsKeepGroupsApart

- name: a leader assigns any topic
  file: internal/frontend/kafka/group/consumer.go
  old: "checkTopics(key.Name, topics...)"
  new: "checkTopics(key.Name)"
  package: internal/frontend/kafka
  test: TestGrantsKeepGroupsApart

- name: one team deletes a shared group
  file: internal/frontend/kafka/group/admin.go
  old: "checkTopics(key.Name, tx.Topics...)"
  new: "checkTopics(key.Name)"
  package: internal/frontend/kafka
  test: TestGrantsKeepGroupsApart

- name: any consumer joins a group without topics
  file: internal/domain/grant/named_group.go
  old: "granted.group != \"*\""
  new: "true"
  package: internal/frontend/kafka
  test: TestGrantsKeepGroupsApart

- name: a change in one queue evicts the members of another
  file: pg/sql/kafka/kafka_evict_groups.sql
  old: "> 6"
  new: "< 0"
  package: internal/frontend/kafka
  test: TestGrantsKeepGroupsApart

- name: teams share transactional IDs
  file: internal/frontend/kafka/transaction_scope.go
  old: "subjectEscaper.Replace(c.subject)"
  new: "\"\""
  package: internal/frontend/kafka
  test: TestGrantsCoverEveryRequest

- name: teams list the transactions of others
  file: internal/frontend/kafka/transaction_admin.go
  old: "!own && "
  new: "!own && false && "
  package: internal/frontend/kafka
  test: TestGrantsCoverEveryRequest

- name: teams share producer IDs
  file: internal/frontend/kafka/produce/session.go
  old: "b.ProducerScope == \"\""
  new: "true"
  package: internal/frontend/kafka
  test: TestGrantsKeepTopicsAndProducersApart

- name: a revoked key keeps its connection
  file: internal/frontend/kafka/sasl_revocation.go
  old: "c.stopReading(&closeError{reason: closedAuthentication})"
  new: ""
  package: internal/frontend/kafka
  test: TestARevocationEndsConnectionsAndTheirLongPolls

- name: a revoked key has its queued requests served
  file: internal/frontend/kafka/sasl_revocation.go
  old: "validity.Err() != nil"
  new: "false"
  package: internal/frontend/kafka
  test: TestARevocationEndsConnectionsAndTheirLongPolls

- name: a Kafka key leaves its tenant
  file: internal/frontend/kafka/sasl_credentials.go
  old: " && !identity.IsKey()"
  new: ""
  package: internal/frontend/kafka
  test: TestAnAPIKeySelectsItsTenantWithoutATenantClaim

- name: any grant allows every SQS action
  file: internal/frontend/sqs/action/grants.go
  old: "return c.check(level, r.need(r.name))"
  new: "return nil"
  package: internal/frontend/sqs/access
  test: TestGrantsCoverEveryAction

- name: SQS lists the queues of other teams
  file: internal/frontend/sqs/action/queue_list.go
  old: "!access.Allows("
  new: "false && !access.Allows("
  package: internal/frontend/sqs/access
  test: TestGrantsCoverEveryAction

- name: a redrive policy needs no grant to send
  file: internal/frontend/sqs/action/queue_redrive.go
  old: "grant.ToProduce"
  new: "grant.ToSee"
  package: internal/frontend/sqs/access
  test: TestGrantsApplyToEveryQueueThatAnActionTouches

- name: a producer chooses the attributes of a queue
  file: internal/frontend/sqs/action/grants.go
  old: "chosen > 0"
  new: "chosen < 0"
  package: internal/frontend/sqs/access
  test: TestGrantsApplyToEveryQueueThatAnActionTouches

- name: an SQS key leaves its tenant
  file: internal/frontend/sqs/access/access.go
  old: " || identity.IsKey()"
  new: ""
  package: internal/frontend/sqs/access
  test: TestAPIKeysAsSessionTokens

- name: a revoked key keeps its long poll
  file: internal/frontend/sqs/request.go
  old: "AfterFunc(caller.Validity, cancel)"
  new: "AfterFunc(ctx, cancel)"
  package: internal/frontend/sqs/access
  test: TestAPIKeysAsSessionTokens
