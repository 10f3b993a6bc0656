# The TypeScript and Python clients print no part of a password.
- name: TypeScript shows a password that a comma has divided
  file: clients/typescript/src/brokers.ts
  old: "this.url = alias ?? this.address;"
  new: "this.url = this.address;"
  package: clients/typescript
  test: "test/transport.test.js::no mistyped password is shown"
- name: Python shows a password that a comma has divided
  file: clients/python/src/waggle/_broker.py
  old: "self.url = alias or self._address"
  new: "self.url = self._address"
  package: clients/python
  test: "tests/test_secrets.py::test_no_part_of_a_brokers_password_is_shown"
- name: a Python inbox worker shows the error of an ambiguous URL
  file: clients/python/src/waggle/_inbox/conninfo.py
  old: "if not _AMBIGUOUS.match(conninfo):"
  new: "if True:"
  package: clients/python
  test: "tests/test_secrets.py::test_no_part_of_a_databases_password_is_shown"
