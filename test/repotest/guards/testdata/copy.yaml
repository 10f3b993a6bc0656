- name: a bad copy is verified
  file: cli/internal/queuecopy/finish.go
  old: 'case !bytes.Equal(original, copied):'
  new: 'case !bytes.Equal(original, original):'
  package: cli/internal/queuecopy
  test: TestCopyChecks/payload

- name: a checkpoint is written without its version
  file: cli/internal/queuecopy/checkpoint.go
  old: '.IfVersion(c.version)'
  new: ''
  package: cli/internal/queuecopy
  test: TestCopyChecks/concurrent

- name: a copy continues past foreign messages
  file: cli/internal/queuecopy/checkpoint.go
  old: err == nil && targetEnd > copied
  new: 'false'
  package: cli/internal/queuecopy
  test: TestCopyChecks/foreign

- name: a checkpoint outlives its target queue
  file: cli/internal/queuecopy/checkpoint.go
  old: q.targetID, q.source.ID
  new: '"", q.source.ID'
  package: cli/internal/queuecopy
  test: TestCopyChecks/recreated

- name: an encrypted queue is copied to an unencrypted one
  file: cli/internal/queuecopy/encryption.go
  old: 'source.Options[encryptionOption] == true'
  new: 'false'
  package: cli/internal/queuecopy
  test: TestCopyChecks/unencrypted
