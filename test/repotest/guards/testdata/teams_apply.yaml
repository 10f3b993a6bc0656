- name: another tenant's queues are exported
  file: pg/sql/catalog/queues_after.sql
  old: "q.tenant = $1"
  new: "(true or q.tenant = $1)"
  package: cli
  test: TestExportAndApply

- name: another tenant's groups are exported
  file: pg/sql/catalog/groups_after.sql
  old: "q.tenant = $1"
  new: "(true or q.tenant = $1)"
  package: cli
  test: TestExportAndApply

- name: a previewed group change is stored
  file: pg/declarations.go
  old: "return errTried"
  new: "return nil"
  package: cli
  test: TestExportAndApply

- name: apply removes messages without --yes
  file: cli/apply.go
  old: "removes && !c.Yes"
  new: "false"
  package: cli
  test: TestExportAndApply

- name: an outdated plan is applied
  file: cli/internal/declared/plan.go
  old: "return errOutdated"
  new: "_ = errOutdated"
  package: cli
  test: TestExportAndApply

- name: new retention precedes a new group
  file: cli/internal/declared/plan.go
  old: "return 2"
  new: "return 0"
  package: cli
  test: TestExportAndApply

- name: a plan ignores its own creations
  file: cli/internal/declared/plan.go
  old: "created[it.Kind]++"
  new: "created[it.Kind] = 0"
  package: cli
  test: TestExportAndApply

- name: a declared group skips the backlog
  file: client/declarations.go
  old: "`\"all\"`"
  new: "`\"new\"`"
  package: cli
  test: TestExportAndApply

- name: aliases of a declared file are unbounded
  file: cli/internal/declared/mapping.go
  old: "*budget < 0"
  new: "false"
  package: cli/internal/declared
  test: TestMistakesHaveLines

- name: a declared file nests too deeply
  file: cli/internal/declared/mapping.go
  old: "depth > maxDepth"
  new: "depth > 2*maxDepth"
  package: cli/internal/declared
  test: TestMistakesHaveLines

- name: a declared file has any size
  file: cli/internal/declared/file.go
  old: "len(content) > MaxFileBytes"
  new: "false"
  package: cli/internal/declared
  test: TestMistakesHaveLines
