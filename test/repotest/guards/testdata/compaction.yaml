- name: a read finds another tenant's queue
  file: feature/compaction/store/find_target.sql
  old: "q.tenant = $1::uuid"
  new: "$1::uuid is not null"
  package: feature/compaction
  test: TestLatestRefuses

- name: a former leader compacts
  file: feature/compaction/job.go
  old: "return j.fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {"
  new: "_ = pgx.ErrNoRows\n\treturn j.env.DB.Write(ctx, func(tx pg.Tx) error {"
  package: feature/compaction
  test: TestAFormerLeaderChangesNothing

- name: a key supersedes one in another partition
  file: feature/compaction/index.go
  old: "partitionKey{h.Partition, entry.Hash}"
  new: "partitionKey{0, entry.Hash}"
  package: feature/compaction
  test: TestOnlySupersededRecordsOfTheSamePartitionAreRemoved

- name: an outdated body is written
  file: feature/compaction/store/rewrite.sql
  old: " and s.size = i.old_size and s.format = i.format and octet_length(s.body) = i.old_bytes"
  new: ""
  package: feature/compaction
  test: TestOutdatedStepsChangeNothing

- name: a read by key ignores the request's tenant
  file: api/keys.go
  old: x.Tenant, q.queue
  new: broker.DefaultTenant, q.queue
  package: api
  test: TestReadingByKey
