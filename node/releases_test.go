package node_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// upgrade is a starting point of TestUpgrade: an earlier release and the state of its database.
type upgrade struct {
	version         string
	old             string // path of the release's binary
	release         schema.Release
	unfinalized     int  // schema version of a database that an earlier release has created, or zero
	finalized       bool // the old release runs `migrate finalize` before the upgrade
	step            int  // schema version before the upgrade
	migratesAtStart bool // this build applies migrations when it first starts
}

// neverFinalized are the schema versions at which starts leave a database of 0.1.0 and of 0.4.0.
var neverFinalized = []int{10, 22}

// upgradesFrom returns the starting points of a release: the database it creates, the finalized one if that differs,
// and those that it has inherited. It also checks the release's entry in schema.Releases
// against the binary.
func upgradesFrom(t *testing.T, version, binary string) []upgrade {
	t.Helper()
	i := slices.IndexFunc(schema.Releases, func(r schema.Release) bool { return r.Version == version })
	require.NotEqual(t, -1, i, "schema.Releases does not list %s", version)
	u := upgrade{version: version, old: binary, release: schema.Releases[i]}

	var upgrades []upgrade
	add := func(u upgrade) {
		database := pgtest.New(t, pgtest.Empty())
		u.start(t, database.URL, 1)[0].Kill()
		status := statusOf(t, binary, database.URL)
		require.Equal(t, u.release.Needs, status.Build.Needs)
		require.Equal(t, u.release.Knows, status.Build.Knows)
		u.step = status.Database.Current
		u.migratesAtStart = len(statusOf(t, testkit.Program(t), database.URL).Build.Pending) > 0
		upgrades = append(upgrades, u)
	}

	add(u)
	if upgrades[0].step < u.release.Knows {
		finalized := u
		finalized.finalized = true
		add(finalized)
	}
	if u.isInWindow() {
		for _, u.unfinalized = range neverFinalized {
			add(u)
		}
	}
	return upgrades
}

// finalizeRejectsOld reports whether this build's finalize raises the floor above what the old release supports.
func (u upgrade) finalizeRejectsOld() bool {
	return slices.ContainsFunc(schema.Steps(), func(s schema.Step) bool {
		return s.Scope == schema.System && s.RaisesFloor && s.Version > u.release.Knows
	})
}

func (u upgrade) isInWindow() bool { return u.release.Knows >= schema.BuildNeeds }

// hasProtocols reports whether the old release serves Kafka and SQS clients on its database.
func (u upgrade) hasProtocols() bool { return u.step >= protocolStep }

// start runs brokers of the old release on an empty database, with the listeners of all its protocols.
func (u upgrade) start(t *testing.T, database string, count int, settings ...string) testkit.Cluster {
	t.Helper()
	if u.unfinalized != 0 {
		created := migrate(t, u.old, database, "up", "--target-version", strconv.Itoa(u.unfinalized))
		require.Zero(t, created.code, created.stderr)
	}

	c := make(testkit.Cluster, count)
	for i := range c {
		c[i] = testkit.NewMember(t, fmt.Sprintf("broker-%d", i+1), database, settings...)
		if u.hasProtocols() {
			c[i].EnableKafka(t)
			c[i].EnableSQS(t)
		}
		c[i].Build = u.old
		c[i].Launch(t)
		c[i].AwaitListening(t)
	}
	require.Contains(t, c[0].Log.Await(t, `"msg":"listening"`), strconv.Quote(u.version))
	if u.finalized {
		done := migrate(t, u.old, database, "finalize")
		require.Zero(t, done.code, done.stderr)
	}
	return c
}
