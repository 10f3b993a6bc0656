- name: a search covers another tenant's partitions
  file: api/message_search.go
  old: x.r.Context(), x.tenant, search
  new: x.r.Context(), uuid.Nil, search
  package: api
  test: TestOptionalRoutesUseTheTenantOfTheToken

- name: the states of a message are read as another tenant
  file: api/message_groups.go
  old: x.r.Context(), x.tenant, asked
  new: x.r.Context(), uuid.Nil, asked
  package: api
  test: TestOptionalRoutesUseTheTenantOfTheToken

- name: the states of another tenant's message are shown
  file: pg/sql/admin/message_places.sql
  old: q.tenant = $1
  new: $1::uuid is not null
  package: admin
  test: TestSearchesAndGroupStatesStayWithinTheTenantAndTheirLimits

- name: a page of groups is unbounded
  file: admin/message_groups.go
  old: min(max(q.Limit, 1), maxMessageGroups)
  new: max(q.Limit, 1)
  package: admin
  test: TestSearchesAndGroupStatesStayWithinTheTenantAndTheirLimits

- name: a scan examines any number of messages
  file: admin/search.go
  old: s.result.Scanned >= s.limits.messages
  new: "false"
  package: admin
  test: TestASearchContinuesAfterEachLimitWhileMessagesArrive

- name: a scan reads any number of bytes
  file: admin/search.go
  old: s.readBytes >= s.limits.bytes
  new: "false"
  package: admin
  test: TestASearchContinuesAfterEachLimitWhileMessagesArrive

- name: a scan runs for any time
  file: admin/search.go
  old: time.Since(s.began)-s.batchWait >= s.limits.duration
  new: "false"
  package: admin
  test: TestASearchContinuesAfterEachLimitWhileMessagesArrive

- name: a scan passes over any number of other queues' segments
  file: admin/search.go
  old: floor.After(window.From)
  new: floor.After(endOfTime)
  package: admin
  test: TestASearchOfManyPartitionsPassesOverBoundedPartsOfOtherQueues

- name: a result has any size
  file: admin/search.go
  old: " && s.foundBytes <= maxMessageBytes"
  new: ""
  package: admin
  test: TestASearchResultEndsBeforeItIsTooLarge

- name: a search term has any length
  file: api/message_search.go
  old: len(term) > maxSearchTerm
  new: "false"
  package: api
  test: TestMessageReadsRefuseBadInput

- name: any number of searches run at once
  file: api/message_by_id.go
  old: s.inTurn(s.searchMessages)
  new: s.searchMessages
  package: api
  test: TestMessageScansWaitForTheirTurn

- name: any number of requests read a message's states at once
  file: api/message_by_id.go
  old: s.inTurn(s.showMessageGroups)
  new: s.showMessageGroups
  package: api
  test: TestMessageScansWaitForTheirTurn

- name: a page of groups takes any time
  file: admin/message_groups.go
  old: time.Since(began) > timeLimit
  new: time.Since(began) > time.Hour
  package: admin
  test: TestAPageOfGroupsEndsAtItsTimeLimitAndStillAdvances

- name: counting dead letters may take the whole time of the page
  file: internal/frontend/dashboard/dead_letter_counts.go
  old: hurried.ctx = ctx
  new: _ = ctx
  package: internal/frontend/dashboard
  test: TestASlowCountOfDeadLettersDoesNotHoldUpTheQueues
