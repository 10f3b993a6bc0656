- name: OffsetCommit 1 is refused
  file: internal/frontend/kafka/group_apis.go
  old: "OffsetCommit, 0, 8"
  new: "OffsetCommit, 2, 8"
  package: internal/frontend/kafka
  test: TestOldRequestVersions

- name: messages ignore the limit of a fetch
  file: internal/frontend/kafka/fetchbatch/legacy.go
  old: "if e.hasRecords && "
  new: "if false && "
  package: internal/frontend/kafka
  test: TestOldRequestVersions

- name: refusals are logged without a bound
  file: internal/frontend/kafka/conn_refuse.go
  old: " || len(r.logged) >= maxRefusalsLogged"
  new: ""
  package: internal/frontend/kafka
  test: TestRefusalsAreLoggedAtABoundedRate

- name: a client ID is logged as it was sent
  file: internal/frontend/kafka/conn_refuse.go
  old: "logText(string(header[idAt:]))"
  new: "string(header[idAt:])"
  package: internal/frontend/kafka
  test: TestEachRefusedVersionIsLoggedWithItsClientID

- name: the messages of a set are decompressed without a common limit
  file: internal/frontend/kafka/produce/decode.go
  old: " || d.decompressed > MaxPlainBytes"
  new: ""
  package: internal/frontend/kafka/produce
  test: TestBadMessageSetsAreRefused

- name: compressed messages nest
  file: internal/frontend/kafka/produce/legacy.go
  old: "d.convertSet(set, true)"
  new: "d.convertSet(set, false)"
  package: internal/frontend/kafka/produce
  test: TestBadMessageSetsAreRefused

- name: a message set may have any number of messages
  file: internal/frontend/kafka/produce/legacy.go
  old: "d.messages > MaxRecords"
  new: "false"
  package: internal/frontend/kafka/produce
  test: TestAMessageSetHasABoundedNumberOfMessages
