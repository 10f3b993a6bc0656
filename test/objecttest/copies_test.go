package objecttest

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/local"
	"waggle/pg/pgtest"
)

const unmarkedObjects = "select count(*) from waggle.object where delete_after is null"

func (s *site) runTool(name string, arguments ...string) {
	programs, _, err := local.FindPrograms(s.t.Context())
	require.NoError(s.t, err)
	arguments = append(arguments, "--dbname", s.database.SuperURL)
	output, err := exec.CommandContext(s.t.Context(), filepath.Join(programs, name), arguments...).CombinedOutput()
	require.NoError(s.t, err, "%s", output)
}

func (s *site) dump() string {
	file := filepath.Join(s.t.TempDir(), "waggle.dump")
	s.runTool("pg_dump", "--format=custom", "--schema=waggle", "--file", file)
	return file
}

func (s *site) restore(dump string) { s.runTool("pg_restore", "--clean", "--if-exists", dump) }

func (s *site) promote(standby *pgtest.Standby) *site {
	standby.Promote()
	return s.on(&pgtest.Database{URL: s.database.On(standby.Server)})
}

func recentRestore(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	s.run("objects", "delete-delay", "2m")
	leader, sent := s.startWithHistory()
	sent = leader.push(queue, sent, "a")
	backup := s.dump()

	leader.push(queue, nil, "a", "b")
	s.awaitTiered()
	s.run("queue", "purge", queue)
	s.awaitNone(unmarkedObjects)
	leader.stop()
	s.restore(backup)

	sent = s.start().push(queue, sent, "a", "b") // at offsets that the lost objects hold too
	s.awaitTiered()
	s.startReader().requireMessages(queue, sent)
	s.run("objects", "verify", "--read")
}

func oldRestore(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	s.shortenDeleteDelay()
	leader, _ := s.startWithHistory()
	object := s.objects()[0]
	backup := s.dump()

	s.run("queue", "purge", queue)
	s.awaitDeleted(object)
	leader.stop()
	s.restore(backup)

	s.start().requirePopFails("g", object)
	require.Contains(t, s.runExpecting(exitProblem, "objects", "verify"), object)
}

func failover(t *testing.T, endpoint string) {
	primary := pgtest.NewServer(t, nil)
	s := newSite(t, endpoint, pgtest.On(primary))
	s.shortenDeleteDelay()
	standby := pgtest.NewStandby(t, primary)
	leader, sent := s.startWithHistory()
	standby.CatchUp()
	standby.Lag()

	leader.push(queue, nil, "a")
	s.awaitTiered()
	objects := s.objects()
	later := objects[len(objects)-1]
	leader.Kill()

	s = s.promote(standby)
	sent = s.start().push(queue, sent, "a")
	s.awaitTiered()
	require.Contains(t, s.run("objects", "verify", "--mark-unknown"), later)
	s.awaitDeleted(later)
	s.startReader().requireMessages(queue, sent)
}

func dumpedCopy(t *testing.T, endpoint string) {
	production := newSite(t, endpoint)
	production.shortenDeleteDelay()
	leader, sent := production.startWithHistory()
	production.tier("kept")
	kept := leader.push("kept", nil, "a")
	production.awaitTiered()
	inherited := production.objects()

	staging := production.on(pgtest.New(t, pgtest.Empty()))
	staging.restore(production.dump())
	copied := staging.start()
	copied.requireMessages(queue, sent)
	require.Contains(t, staging.report("doctor"), "objects adopt")

	// The deletion of its own object shows that the inherited one was due as well.
	copied.push(queue, nil, "a")
	staging.awaitTiered()
	staging.run("queue", "purge", queue)
	staging.await("an object is deleted", func() bool { return copied.Metric(t, "waggle_object_deletions_total") > 0 })
	require.Equal(t, inherited, production.objects())
	production.startReader().requireMessages(queue, sent)

	staging.runExpecting(exitRefused, "objects", "adopt")
	staging.run("objects", "adopt", "--copy")
	require.NotContains(t, staging.report("doctor"), "objects adopt")
	production.run("queue", "purge", queue)
	production.run("queue", "purge", "kept")
	production.awaitNone("select count(*) from waggle.object")
	staging.startReader().requireMessages("kept", kept)
}

func physicalCopy(t *testing.T, endpoint string) {
	const meshOff = "WAGGLE_MESH=off" // as in another network
	primary := pgtest.NewServer(t, nil)
	production := newSite(t, endpoint, pgtest.On(primary))
	production.shortenDeleteDelay()
	leader, sent := production.startWithHistory()
	production.tier("other")
	other := leader.push("other", nil, "a")
	production.awaitTiered()
	shared := production.objects()

	staging := production.promote(pgtest.NewStandby(t, primary))
	staging.start(meshOff)
	staging.run("queue", "purge", queue)
	production.run("queue", "purge", "other")

	for _, s := range []*site{production, staging} {
		s.await("a deletion is overdue by another delay", func() bool {
			require.Equal(t, shared, s.objects())
			return s.number("select count(*) from waggle.object where delete_after < now() - interval '10s'") > 0
		})
		require.Contains(t, s.report("doctor"), "new-identity")
	}
	production.startReader().requireMessages(queue, sent)
	staging.startReader(meshOff).requireMessages("other", other)
}
