- name: a downgrade keeps binary records in an earlier format
  file: broker/segment/metadata.go
  old: "if records[0]&flagBinary != 0 {"
  new: "if false {"
  package: broker/segment
  test: TestReformatKeepsBinaryPayloadsInFormat4

- name: an earlier release reads a binary dead letter as JSON
  file: broker/segment/metadata.go
  old: "append([]byte(binaryLetterMark), stored...)"
  new: "append([]byte(letterMark), stored...)"
  package: broker/segment
  test: TestABinaryLetterIsUnreadableOnlyForEarlierReleases

- name: a downgrade ignores binary dead letters
  file: pg/sql/replay/replay_has_binary.sql
  old: "waggle.dead_letter where"
  new: "waggle.dead_letter where false and"
  package: broker
  test: TestBinaryPayloadsHoldTheirQueueInFormat4

- name: a downgrade ignores binary replays
  file: pg/sql/replay/replay_has_binary.sql
  old: "waggle.replay where"
  new: "waggle.replay where false and"
  package: broker
  test: TestBinaryPayloadsHoldTheirQueueInFormat4

- name: migrate down ignores binary payloads
  file: pg/schema/binary.go
  old: "if len(holders) == 0 {"
  new: "if true {"
  package: pg/schema
  test: TestDownRefusesWhileBinaryPayloadsAreStored

- name: an earlier release replays a spooled binary push
  file: internal/feature/spool/messages.go
  old: "if m.NeedsWire() {"
  new: "if false {"
  package: internal/feature/spool
  test: TestOnlyMessagesThatEarlierReleasesWouldMisreadHaveANewFlag

- name: the spool takes different wire keys for one
  file: internal/feature/spool/push.go
  old: "item.Metadata.RawKey()"
  new: "item.Metadata.Key()"
  package: internal/feature/spool
  test: TestReplayKeepsBinaryPayloadsAndKeys

- name: an earlier leader fires a binary timer
  file: internal/feature/timer/content.go
  old: "if !message.NeedsWire() {"
  new: "if message.Metadata.Format() < segment.WithBinary {"
  package: internal/feature/timer
  test: TestBinaryTimersWaitUntilEarlierLeadersAreExcluded

- name: a timer's wire is unbounded
  file: internal/feature/timer/content.go
  old: "len(message.Metadata) > MaxMetadataBytes"
  new: "false"
  package: api
  test: TestBinaryPayloadsInTimersAndSchedules

- name: a schedule's wire is unbounded
  file: internal/feature/cron/cron.go
  old: "len(d.Message.Metadata) > maxPayloadBytes"
  new: "false"
  package: api
  test: TestBinaryPayloadsInTimersAndSchedules

- name: key delivery ignores wire keys
  file: broker/internal/delivery/message.go
  old: "metadata.RawKey()"
  new: "metadata.Key()"
  package: api
  test: TestBinaryKeysInKeyDeliveryAndCompaction

- name: compaction ignores wire keys
  file: internal/feature/compaction/index.go
  old: "record.Metadata.RawKey()"
  new: "record.Metadata.Key()"
  package: internal/feature/compaction
  test: TestBinaryKeysAndNullValuesAreCompacted

- name: a wire key is unbounded
  file: internal/feature/pushitem/check.go
  old: "len(key) > MaxWireKey"
  new: "len(key) < 0"
  package: internal/feature/pushitem
  test: TestWireLimitsHoldAtTheirBoundaries

- name: wire headers are unbounded
  file: internal/feature/pushitem/check.go
  old: "count > MaxWireHeaders || size > MaxWireHeaderBytes"
  new: "count < 0 || size < 0"
  package: internal/feature/pushitem
  test: TestWireLimitsHoldAtTheirBoundaries

- name: migrate down ignores a timer that is routed by a wire key
  file: internal/feature/timer/content.go
  old: "if err == nil && m.NeedsWire() {"
  new: "if false {"
  package: internal/feature/timer
  test: TestATimerRoutedByAWireKeyPreventsARollback

- name: the client trusts a finalized database for ever
  file: client/wire_support.go
  old: " && time.Since(*at) < finalizedFor"
  new: ""
  package: client
  test: TestABrokerThatWasRolledBackGetsNoWireAsJSON

- name: the client sends wire as JSON to a broker that has refused the compact encoding
  file: client/push_negotiation.go
  old: "c.finalizedAt.Store(nil)"
  new: ""
  package: client
  test: TestABrokerThatWasRolledBackGetsNoWireAsJSON
