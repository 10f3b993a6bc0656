- name: a list shows another tenant's topics
  file: pg/sql/catalog/list_topics.sql
  old: "q.tenant = $1 and"
  new: "$1::uuid is not null and"
  package: internal/frontend/kafka
  test: TestTopicsAreKeptApartByTenant

- name: an ID finds another tenant's topic
  file: broker/topic_list.go
  old: "if row.Tenant == tenant {"
  new: "if true {"
  package: internal/frontend/kafka
  test: TestTopicsAreKeptApartByTenant

- name: a list shows names that Kafka forbids
  file: pg/sql/catalog/list_topics.sql
  old: " and q.name ~ '^[A-Za-z0-9._-]+$'"
  new: ""
  package: internal/frontend/kafka
  test: TestMetadata

- name: a read-only token creates topics
  file: internal/frontend/kafka/metadata.go
  old: "c.allows(auth.WriteOnly"
  new: "c.allows(auth.Public"
  package: internal/frontend/kafka
  test: TestMetadata

- name: Metadata creates topics against the flag
  file: internal/frontend/kafka/metadata.go
  old: " && s.config.AutoCreate"
  new: ""
  package: internal/frontend/kafka
  test: TestMetadata

- name: Metadata has any number of partitions
  file: internal/frontend/kafka/metadata.go
  old: "partitions+topic.Partitions > metadataMaxPartitions"
  new: "false"
  package: internal/frontend/kafka
  test: TestMetadata

- name: Metadata takes any number of names
  file: internal/frontend/kafka/metadata.go
  old: "len(request.Topics) > metadataMaxTopics"
  new: "false"
  package: internal/frontend/kafka
  test: TestMetadata

- name: an outage lists no topics
  file: internal/frontend/kafka/metadata.go
  old: "metadataMaxTopics+1)\n\tif err != nil {"
  new: "metadataMaxTopics+1)\n\tif false {"
  package: internal/frontend/kafka
  test: TestAnOutageNeverLooksLikeADeletedTopic

- name: a token without roles reads Metadata
  file: internal/frontend/kafka/topic_admin.go
  old: "return c.may(auth.ReadOnly) ||"
  new: "return true ||"
  package: internal/frontend/kafka
  test: TestTopicRequestsNeedTheirRoles

- name: any role creates topics
  file: internal/frontend/kafka/topic_create.go
  old: "c.may(auth.ReadWrite)"
  new: "c.may(auth.Public)"
  package: internal/frontend/kafka
  test: TestTopicRequestsNeedTheirRoles

- name: any role alters topics
  file: internal/frontend/kafka/topic_alter.go
  old: "c.checkTopic(auth.ReadWrite"
  new: "c.checkTopic(auth.Public"
  package: internal/frontend/kafka
  test: TestTopicRequestsNeedTheirRoles

- name: read-write deletes topics
  file: internal/frontend/kafka/topic_delete.go
  old: "\tif !c.mayTry(auth.Admin) {"
  new: "\tif c.may(auth.ReadWrite) {\n\t\tc = &call{tenant: c.tenant, roles: auth.RoleAdmin}\n\t}\n\tif !c.mayTry(auth.Admin) {"
  package: internal/frontend/kafka
  test: TestTopicRequestsNeedTheirRoles

- name: any role describes brokers
  file: internal/frontend/kafka/topic_describe.go
  old: "case !c.mayTry(auth.ReadWrite):"
  new: "case false:"
  package: internal/frontend/kafka
  test: TestTopicRequestsNeedTheirRoles

- name: a request names any number of topics
  file: internal/frontend/kafka/topic_admin.go
  old: "len(requests) > topicMaxEntries"
  new: "false"
  package: internal/frontend/kafka
  test: TestCreateTopics

- name: topics ignore the quota
  file: broker/topic_admin.go
  old: "pg.TenantCounts{Queues: 1}"
  new: "pg.TenantCounts{}"
  package: internal/frontend/kafka
  test: TestCreateTopics

- name: a change creates a missing topic
  file: broker/topic_admin.go
  old: "if created {\n\t\t\treturn nil,"
  new: "if false {\n\t\t\treturn nil,"
  package: internal/frontend/kafka
  test: TestChangingTopics

- name: a deletion takes a newer queue
  file: pg/catalog.go
  old: "only != 0 && id != only"
  new: "false"
  package: internal/frontend/kafka
  test: TestChangingTopics

- name: a topic loses partitions
  file: broker/keys.go
  old: "if old.Topic() && changed"
  new: "if false && changed"
  package: broker
  test: TestATopicKeepsItsPartitions

- name: a push uses an outdated default partition
  file: broker/keys.go
  old: " && r.defaultMetBy(q)"
  new: ""
  package: broker
  test: TestEveryPathFollowsTheDefaultPartition

- name: a rerouted push overtakes items of its request
  file: broker/push.go
  old: "groups = failMisdirected(tenant, groups, queues)"
  new: ""
  package: broker
  test: TestEveryPathFollowsTheDefaultPartition

- name: older brokers ignore defaultPartition
  file: broker/internal/options/merge.go
  old: "isDefault = value == DefaultPartition"
  new: "isDefault = true"
  package: broker
  test: TestDefaultPartitionIsCheckedAndNeedsCurrentBrokers

- name: idle cleanup races with marking
  file: pg/sql/retention/clean_lock.sql
  old: " for share skip locked"
  new: ""
  package: pg
  test: TestIdlePartitionsOfATopicStay
