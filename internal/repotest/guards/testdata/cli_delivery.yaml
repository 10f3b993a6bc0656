- name: a downgrade begins although a group has settings
  file: pg/schema/group_settings.go
  old: refusal.Total == 0
  new: 'refusal.Total >= 0'
  package: pg/schema
  test: TestDownRefusesGroupSettingsBeforeItChangesAnything
