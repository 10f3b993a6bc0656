# Guards of callers' memory, of the fields of atomic requests, and of polls among rows that wait.
- name: an abandoned send keeps its caller's buffers
  file: client/producer.go
  old: "\tdetachAll(s.items)\n"
  new: ""
  package: client
  test: TestSendersThatTimeOutInAnOutageMayReuseTheirBuffers
- name: a running attempt keeps the buffers of an abandoned send
  file: client/producer.go
  old: "copy(p.items[offset:], s.items)"
  new: "_ = offset"
  package: client
  test: TestTheCopyOfASpooledMessageIsNotTakenFromASendThatEnded
- name: an embedded broker reads the buffers of an abandoned send
  file: client/producer.go
  old: "isEmbedded && ctx.Done() != nil"
  new: "false"
  package: client
  test: TestAnEmbeddedBrokerDoesNotReadTheBuffersOfASendThatEnded
- name: an atomic request drops an unknown field
  file: api/atomic_fields.go
  old: "len(unknown) == 0"
  new: "len(unknown) >= 0"
  package: api
  test: TestTheRefusalOfAFieldNamesItsPlaceAndARemedy
- name: a poll by time passes a claimed row
  file: internal/feature/outbox/store/due_by_time.sql
  old: "where processing and"
  new: "where false and"
  package: internal/feature/outbox
  test: TestAClaimAmongWaitingRowsHoldsBackLaterRowsUntilItExpires
- name: a poll walks past the rows that wait
  file: internal/feature/outbox/store/walk_is_wasteful.sql
  old: "is not null"
  new: "is not null and false"
  package: internal/feature/outbox
  test: TestAnIdleRelayDoesNotReadTheRowsThatWait
- name: an inbox claim takes rows in the order of their due times
  file: client/inbox/sql/claim.sql
  old: "from waggle_way) order by created, id)"
  new: "from waggle_way))"
  package: client/inbox
  test: TestAClaimDoesNotReadTheRowsThatAreDueLater
- name: every poll may search by time
  file: internal/feature/outbox/scan.go
  old: 'poll.SearchUpTo = s.proven'
  new: 'poll.SearchUpTo = math.MaxInt64'
  package: internal/feature/outbox
  test: TestPollsUnderAnOldSnapshotDoNotReadTheRelayedRows
- name: a busy relay searches by time
  file: internal/feature/outbox/scan.go
  old: 's.recent+s.earlier >= fewRows'
  new: 'false'
  package: internal/feature/outbox
  test: TestABusyRelayUnderAnOldSnapshotReadsTheRelayedRowsOncePerRescan
- name: the age is always searched by time
  file: internal/feature/outbox/store/way.go
  old: '"age_by_short_walk", '
  new: ''
  package: internal/feature/outbox
  test: TestTheAgeUnderAnOldSnapshotReadsTheRelayedRowsOnce
- name: a table without the index of claims is searched by time
  file: internal/feature/outbox/store/way.go
  old: 'missing == ""'
  new: 'len(missing) >= 0'
  package: internal/feature/outbox
  test: TestATableWithoutTheIndexOfClaimsIsReadOnceAndTheLogNamesTheIndex
- name: finishing a claim reads an index on a state
  file: internal/feature/outbox/store/own_finish.sql
  old: coalesce("state" = 'processing', false)
  new: ("state" = 'processing')
  package: internal/feature/outbox
  test: TestABusyRelayUnderAnOldSnapshotReadsTheRelayedRowsOncePerRescan
