- name: a downgrade begins although a group has settings
  file: pg/schema/group_settings.go
  old: refusal.Total == 0
  new: 'refusal.Total >= 0'
  package: pg/schema
  test: TestDownRefusesGroupSettingsBeforeItChangesAnything

- name: a copy completes an open message
  file: cli/internal/queuecopy/progress.go
  old: offset < p.next && !isOpen
  new: offset < p.next || isOpen && false
  package: cli/internal/queuecopy
  test: TestCopyOfGroups/open

- name: a repeated copy seeks back over settled messages
  file: cli/internal/queuecopy/groups.go
  old: first < target.next
  new: first < target.firstUnsettled()
  package: cli/internal/queuecopy
  test: TestCopyOfGroups/repeated

- name: a copy reads only the first page of open messages
  file: cli/internal/queuecopy/group_state.go
  old: page.NextAfter == ""
  new: 'true'
  package: cli/internal/queuecopy
  test: TestCopyOfGroups/pages

- name: a copy begins although the target cannot store group settings
  file: cli/internal/queuecopy/support.go
  old: i < 0
  new: i < len(groups)
  package: cli/internal/queuecopy
  test: TestCopyOfGroups/unsupported
