// Package guards checks that the tests notice when a guard is removed: a condition that separates tenants, enforces a
// grant, fences an outdated writer or keeps data durable. docs/internals/testing.md#guards says which get an entry.
//
// Each YAML file in testdata lists small changes to the source, and the test that must fail for each:
//
//	# testdata/kv.yaml
//	- name: a scan reads another tenant's keys
//	  file: feature/kv/store/scan.sql
//	  old: tenant_id = $1
//	  new: $1::uuid is not null
//	  package: feature/kv
//	  test: TestTenantsAreIsolated
//
// The text in old must occur exactly once in the file. `make test FULL=1` checks that, and that the test exists.
//
// `make test-guards` applies each change through the go command's -overlay flag, so the checkout is never modified. The
// test must pass without the change and fail with it. A change that does not compile, or that makes a statement
// invalid, proves nothing and is reported as an error. ONLY=kv selects one file, and ONLY=kv/scan the changes in it
// whose names match. One table runs on each CPU; ARGS="-parallel 4" changes that.
//
// For the TypeScript and Python clients, package is the client's folder, and test has the form FILE::NAME.
// `make test-client-guards` applies these changes to a copy of that folder.
package guards
