#!/bin/sh
# Tests deploy/release/check-api.sh on a small module: it must reject breaking changes and accept compatible ones.
set -eu
check=$(cd "$(dirname "$0")/.." && pwd)/release/check-api.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

mkdir -p deploy/test deploy/release pg/schema client internal/cache broker/internal/contract broker/internal/pop api
touch deploy/release/removed.txt
printf 'module waggle\n\ngo 1.27\n' >go.mod
echo 'package schema; const BuildKnows, RecordKnows, RecordNeeds = 11, 2, 1; func Apply() {}' >pg/schema/schema.go
echo 'package client; func New() {}' >client/client.go
echo 'package cache; func Get() {}; type Entry int' >internal/cache/cache.go
echo 'package waggle; import "waggle/internal/cache"; func Find() (e cache.Entry) { return }' >find.go
cat >broker/broker.go <<'END'
package broker

type Status int

const Queued Status = 1

type Hints interface{ Wake() }

type common struct{ Tenant string }

type Request struct {
	common
	Queue string `json:"queue"`
	Batch int
	private int
}

func (Request) Check(names ...string) Status { return Queued }
END
cat >api/api.go <<'END'
package api

import "waggle/broker"

type Job interface{ job() }

type Email struct{}

func (Email) job() {}

type handle struct{ ID int }

func Serve[T any](map[string][]*broker.Request, func(broker.Status) T) *handle { return nil }
END
echo 'package pop; type Part struct{ Size int }' >broker/internal/pop/pop.go
echo 'package broker; import "waggle/broker/internal/pop"; func Pop() (p pop.Part) { return }' >broker/pop.go
git init --quiet
git add .
git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit --quiet --message release
echo "1.0.0 $(git rev-parse HEAD)" >deploy/test/releases

fail() {
	cat output >&2
	echo "FAIL: check-api.sh $1" >&2
	exit 1
}

echo 'package schema; const BuildKnows, RecordKnows, RecordNeeds = 11, 2, 1; func Apply() {}; func Added() {}' >pg/schema/schema.go
mkdir internal/lib
mv internal/cache internal/lib
echo 'package cache; type Entry int; type Other int' >internal/lib/cache/cache.go
echo 'package waggle; import "waggle/internal/lib/cache"; func Find() (e cache.Entry) { return }' >find.go
echo 'package client; import "waggle/internal/lib/cache"; type Entry = cache.Entry' >client/new_alias.go

# The broker's types move behind aliases. A private field and a parameter's name change on the way.
contract=broker/internal/contract/contract.go
sed 's/package broker/package contract/; s/private int/other string/; s/names/queues/' broker/broker.go >$contract
cat >broker/broker.go <<'END'
package broker

import "waggle/broker/internal/contract"

type (
	Status  = contract.Status
	Hints   = contract.Hints
	Request = contract.Request
)

const Queued = contract.Queued
END
"$check" . >output 2>&1 || fail "rejected compatible changes"

# rejects FILE EDIT REPORT: this one edit by sed must fail the check.
rejects() {
	cp "$1" original
	sed "$2" original >"$1"
	if "$check" . >output 2>&1; then fail "accepted $2"; fi
	grep -qF "$3" output || fail "did not report '$3'"
	mv original "$1"
}
rejects $contract '/Batch int/d' 'broker.Request.Batch: removed'
rejects $contract 's/Batch int/Batch int64/' 'broker.Request.Batch: changed'
rejects $contract 's/Tenant string//' 'broker.Request.Tenant: removed'
rejects $contract 's/json:"queue"/json:"name"/' 'broker.Request.Queue tag: changed'
rejects $contract 's/other string/other []string/' 'broker.Request comparability: removed'
rejects $contract 's/(Request)/(*Request)/' 'broker.Request.Check: removed'
rejects $contract 's/\.\.\.string/[]string/' 'broker.Request.Check: changed'
rejects $contract 's/Wake()/Wake(); Sleep()/' 'broker.Hints: changed'
rejects $contract 's/= 1/= 2/' 'broker.Queued value: changed'
rejects api/api.go 's/T any/T comparable/' 'api.Serve: changed'
rejects api/api.go '/(Email) job/d' 'api.Email as waggle/api.Job: removed'
rejects broker/internal/pop/pop.go 's/Size int//' 'pop.Part.Size: removed'
rejects api/api.go 's/ID int//' 'api.handle.ID: removed'

echo 'package schema; const BuildKnows, RecordNeeds = 12, 2' >pg/schema/schema.go
"$check" >output 2>&1 || fail "rejected a change of what is not promised"

echo 'package client' >client/client.go
echo 'waggle/client.New: removed # tidier' >deploy/release/removed.txt
if "$check" >output 2>&1; then fail "accepted a removal without a valid reason"; fi
echo 'waggle/client.New: removed # not in the manual: use Open' >deploy/release/removed.txt
"$check" >output 2>&1 || fail "rejected a listed removal"

rm -r client
if "$check" >output 2>&1; then fail "accepted the removal of a promised package"; fi
echo 'package waggle; import "waggle/internal/lib/cache"; func Find() (e cache.Other) { return }' >find.go
if "$check" . >output 2>&1; then fail "accepted breaking changes"; fi
for change in 'Apply: removed' 'RecordKnows: removed' 'RecordNeeds value: changed' 'waggle/client: removed' 'Find: changed'; do
	grep -qF "$change" output || fail "did not report '$change'"
done
echo "check-api.sh detects breaking changes"
