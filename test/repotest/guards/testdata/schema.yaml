- name: a copied schema keeps the identity of the original
  file: pg/sql/cluster/installation_read.sql
  old: nullif('/' || 'waggle', '/waggle')
  new: "''"
  package: pg
  test: TestCopiedSchemaGetsItsOwnIdentity

- name: a copied leader row ends the session of the original leader
  file: pg/sql/cluster/leader_end_session.sql
  old: starts_with(a.application_name, 'waggle ')
  new: 'true'
  package: pg
  test: TestCopiedLeaderRowDoesNotEndTheOriginalLeader

- name: sessions of two installations have the same name
  file: internal/storage/pgconnect/schema.go
  old: name.Application(application)
  new: application
  package: pg
  test: TestStuckSessionsOfAnotherInstallationAreSpared

- name: values are rewritten in the simple protocol
  file: internal/storage/pgconnect/schema.go
  old: settings.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
  new: ''
  package: pg
  test: TestStatementsAreRewrittenAndValuesAreNot

- name: installations share their advisory locks
  file: internal/storage/namespace/name.go
  old: n.String() + " " + purpose
  new: Default + " " + purpose
  package: internal/storage/namespace
  test: TestOtherSchemaSharesNoName

- name: a schema name may hold SQL
  file: internal/storage/namespace/name.go
  old: '!wellFormed.MatchString(text)'
  new: 'false'
  package: internal/storage/namespace
  test: TestParse

- name: a broker that starts during an outage takes the identity of another schema
  file: node/spool.go
  old: '!schema.IsDefault()'
  new: 'false'
  package: node
  test: TestSpoolOfOneSchemaIsNotReplayedIntoAnother
- name: a rewrite that runs out of time keeps its batch size
  file: pg/records.go
  old: "if took >= recordsSlow && r.together > 1 {"
  new: "if took >= recordsSlow && r.together > 1 && false {"
  package: broker
  test: TestASlowLeaderRewritesInSmallerBatches
