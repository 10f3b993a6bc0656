- name: a retry chooses another range
  file: feature/connector/archive/object.go
  old: "if p.Plan.Name != \"\" {"
  new: "if false {"
  package: feature/connector/archive
  test: TestARetryRewritesTheSameObjectWhateverItsSettings

- name: a stale holder plans
  file: feature/connector/archive/store/plan.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: feature/connector/archive
  test: TestAStaleHolderUploadsNothing

- name: a stale holder extends
  file: feature/connector/archive/store/extend.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: feature/connector/archive
  test: TestAStaleHolderUploadsNothing

- name: a stale holder completes
  file: feature/connector/archive/store/complete.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: feature/connector/archive
  test: TestALateUploadChangesNothing

- name: a live lease is taken
  file: feature/connector/archive/store/claim.sql
  old: "a.held_until <= clock_timestamp()"
  new: "true"
  package: feature/connector/archive
  test: TestAStaleHolderUploadsNothing

- name: a restored database replaces objects
  file: feature/connector/archive/name.go
  old: "random := uuid.New()"
  new: "random := uuid.Nil"
  package: feature/connector/archive
  test: TestARestoredDatabaseReplacesNoObject

- name: the group of another tenant is found
  file: feature/connector/archive/store/find_group.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: feature/connector/archive
  test: TestTenantsAreArchivedSeparately

- name: a stale holder cuts
  file: feature/connector/archive/store/cut.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: feature/connector/archive
  test: TestAStaleHolderNeitherCutsNorDropsAPlan
