- name: a batch exceeds max.message.bytes
  file: internal/frontend/kafka/produce/limits.go
  old: "batch.sentBytes > l.Bytes"
  new: "false"
  package: internal/frontend/kafka
  test: TestProduceKeepsToTheLimitsOfItsTopic

- name: a timestamp is too old for its topic
  file: internal/frontend/kafka/produce/limits.go
  old: "now-batch.oldest > l.Before"
  new: "false"
  package: internal/frontend/kafka
  test: TestProduceKeepsToTheLimitsOfItsTopic

- name: a timestamp is too new for its topic
  file: internal/frontend/kafka/produce/limits.go
  old: "batch.newest-now > l.After"
  new: "false"
  package: internal/frontend/kafka
  test: TestProduceKeepsToTheLimitsOfItsTopic

- name: a cached topic limit refuses a batch
  file: internal/frontend/kafka/produce/limits.go
  old: "target, true)"
  new: "target, false)"
  package: internal/frontend/kafka
  test: TestProduceKeepsToTheLimitsOfItsTopic

- name: topic limits come from another tenant
  file: internal/frontend/kafka/produce.go
  old: "ctx, target.Tenant,"
  new: "ctx, [16]byte{15: 1},"
  package: internal/frontend/kafka
  test: TestProducersStayInTheirTenant

- name: the replication factor has no limit
  file: internal/frontend/kafka/topic_replicas.go
  old: "min(max(count, 1), maxReplicas)"
  new: "max(count, 1)"
  package: internal/frontend/kafka
  test: TestATopicReadsBackAsDeclared

- name: an assignment has any number of replicas
  file: internal/frontend/kafka/topic_replicas.go
  old: " || count > maxReplicas"
  new: ""
  package: internal/frontend/kafka
  test: TestATopicReadsBackAsDeclared

- name: a partial reassignment changes the replication factor
  file: internal/frontend/kafka/topic_replicas.go
  old: "if slices.Contains("
  new: "if false && slices.Contains("
  package: internal/frontend/kafka
  test: TestATopicReadsBackAsDeclared

- name: a list setting grows without bound
  file: internal/frontend/kafka/topicconfig/topicconfig.go
  old: "len(stored) > maxStoredBytes"
  new: "false"
  package: internal/frontend/kafka/topicconfig
  test: TestAListCannotGrowWithoutBound

- name: a declared setting hides a changed option
  file: internal/frontend/kafka/topicconfig/topicconfig.go
  old: "declared[name]) != value"
  new: "declared[name]) != value && false"
  package: internal/frontend/kafka/topicconfig
  test: TestChangedOptionsReplaceDeclaredValues

- name: OffsetFetch fails Java 3.8 in an outage
  file: internal/frontend/kafka/group_offsets.go
  old: "found.ErrorCode == kerr.CoordinatorNotAvailable.Code"
  new: "false"
  package: internal/frontend/kafka
  test: TestEveryRequestHasAnOutageErrorThatJavaClientsHandle

- name: described settings are unbounded
  file: internal/frontend/kafka/topic_describe.go
  old: "size > maxDescribedBytes"
  new: "size < 0"
  package: internal/frontend/kafka
  test: TestDescribedSettingsAreBounded
