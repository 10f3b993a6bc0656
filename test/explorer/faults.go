package explorer

import (
	"context"
	"net/http"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
)

// clusterRows hold for a whole round.
var clusterRows = []*row{
	{name: "mesh-off", family: "mesh", prepare: func(c *setup) { c.settings = append(c.settings, "WAGGLE_MESH=off") }},
	{name: "mesh-lossy", family: "mesh", prepare: func(c *setup) { c.meshLoss = 0.4 }},
	{name: "pooler", prepare: func(c *setup) { c.pooler = true }},
	{name: "grants", prepare: func(c *setup) { c.grants = true }},
	{name: "far-database", prepare: func(c *setup) { c.distance = time.Millisecond }},
}

// rewindPermits are those of a database that goes back to the beginning of the fault.
var rewindPermits = []permit{
	{effects: rewinds | repeats | duplicates | forgets | reveals | discards | restarts},
	{effects: loses, only: jobsAfterTheBackup},
}

// faultRows happen to the whole cluster, while the sequences take their steps.
var faultRows = []*row{
	{name: "kill", variants: list("leader", "any"), outage: true, begin: kill},
	{name: "freeze", variants: list("3s", "12s"), outage: true, begin: freeze},
	{name: "roll", outage: true, begin: func(s *site, _ step) { s.roll("") }},
	{name: "rotate-key", outage: true, begin: rotateKey},

	{
		name: "upgrade", variants: list("one", "all"), family: "release", outage: true, begin: upgrade,
		prepare: func(c *setup) { c.needsPrevious, c.startsOnPrevious = true, true },
	},
	{
		name: "rollback", family: "release", outage: true, isCommon: true,
		prepare: func(c *setup) { c.needsPrevious = true },
		begin:   func(s *site, at step) { s.replace(s.brokers[at.broker], s.previous()) },
	},
	{name: "finalize", begin: func(s *site, _ step) { _ = s.finalize() }},

	{name: "postgres-restart", variants: list("clean", "crash"), outage: true, begin: restartPostgres},
	{name: "postgres-freeze", outage: true, begin: func(s *site, _ step) {
		s.server.Freeze()
		testkit.Pace(5 * time.Second)
		s.server.Thaw()
	}},
	{
		name: "cut-connections", outage: true, prepare: func(c *setup) { c.proxy = true },
		begin: func(s *site, _ step) { s.address.Cut() },
	},
	{name: "held-snapshot", begin: holdSnapshot},
	{
		name: "failover", family: "database", outage: true, begin: failOver,
		prepare: func(c *setup) { c.standby, c.synchronous = true, true },
	},
	{
		name: "lagging-failover", family: "database", outage: true, permits: rewindPermits,
		prepare: func(c *setup) { c.standby = true }, begin: lagBehind, end: failOver,
	},
	{
		name: "restore", variants: list("documented", "plain"), family: "database", outage: true,
		permits: rewindPermits, begin: backUp, end: restore,
	},
	{
		name: "undo-upgrade", variants: list("documented", "plain"), family: "database", outage: true,
		permits: rewindPermits, begin: backUpAndUpgrade, end: restore,
		prepare: func(c *setup) { c.needsPrevious, c.startsOnPrevious = true, true },
	},

	{
		name: "clock", variants: list("8h", "-8h", "4s", "-4s"), prepare: func(c *setup) { c.wrongClock = true },
		permits: []permit{{effects: duplicates, only: idempotentJobs}, {effects: shifts}}, isCommon: true,
		// A step forward also ends PostgreSQL's own timeouts early.
		outage: true,
		begin:  func(s *site, at step) { s.clock.SetClock(s.t, s.durationOf(at)) },
		end:    func(s *site, _ step) { s.clock.SetClock(s.t, 0) },
	},
	{
		name: "store", variants: list("outage", "errors"), begin: disturbStore,
		end: func(s *site, _ step) { s.storeProxy.Inject(nil) },
	},

	switchRow("spool-maintenance", "/system/maintenance", `{"enabled":true}`, `{"enabled":false}`),
	switchRow("pop-maintenance", "/system/maintenance/pop", `{"enabled":true}`, `{"enabled":false}`),
	switchRow("timers-off", "/system/kv-timers", `{"timersFire":false}`, `{"timersFire":true}`),
	requestRow("step-down", "/system/cluster/leader/step-down"),
	requestRow("rotate-mesh-key", "/system/cluster/mesh/keys/rotate"),
	{
		name: "leader-jobs", covers: list(post("/system/cluster/leader/jobs/{job}/run")),
		begin: func(s *site, _ step) { s.runLeaderJobs() }, end: func(s *site, _ step) { s.runLeaderJobs() },
	},
}

// switchRow turns a cluster-wide switch on and off.
func switchRow(name, path, on, off string) *row {
	return &row{
		name: name, covers: list(post(path)),
		begin: func(s *site, at step) {
			// A restore can turn it on again.
			s.atHealing = append(s.atHealing, func() { s.insist(path, off) })
			s.tell(at.broker, path, on)
		},
		end: func(s *site, at step) { s.tell(at.broker, path, off) },
	}
}

func requestRow(name, path string) *row {
	return &row{name: name, covers: list(post(path)), begin: func(s *site, at step) { s.tell(at.broker, path, "") }}
}

func (s *site) durationOf(at step) time.Duration {
	duration, err := time.ParseDuration(at.variant)
	require.NoError(s.t, err)
	return duration
}

func kill(s *site, at step) {
	victim := s.brokers[at.broker]
	if at.variant == "leader" {
		status, _ := s.operator.Admin().Leader(s.t.Context()) // without a leader, any broker will do
		for _, broker := range s.brokers {
			if broker.Name == status.Name {
				victim = broker
			}
		}
	}

	s.stop(victim, syscall.SIGKILL)
	testkit.Pace(tickLength)
	s.start(victim)
}

// freeze lasts less or more than the lease of a leader.
func freeze(s *site, at step) {
	s.brokers[at.broker].Signal(syscall.SIGSTOP)
	testkit.Pace(s.durationOf(at))
	s.brokers[at.broker].Signal(syscall.SIGCONT)
}

// rotateKey follows docs/operate/encryption.md.
func rotateKey(s *site, _ step) {
	for _, keys := range []string{firstKey + secondKey, secondKey + firstKey} {
		require.NoError(s.t, os.WriteFile(s.keysFile, []byte(keys), 0o600))
		s.roll("")
	}
}

func upgrade(s *site, at step) {
	if at.variant == "one" {
		s.replace(s.brokers[at.broker], s.builds.program)
		return
	}
	s.roll(s.builds.program)
}

// finalize fails while a broker of the previous release runs, unless there is nothing to finalize.
func (s *site) finalize() error {
	if _, err := s.operate("migrate", "up"); err != nil {
		return err
	}
	_, err := s.operate("migrate", "finalize")
	return err
}

func restartPostgres(s *site, at step) {
	if at.variant == "crash" {
		s.server.StopImmediately()
	} else {
		s.server.Stop()
	}
	testkit.Pace(time.Second) // long enough for brokers to spool
	s.withClock(s.server.Start)
}

// holdSnapshot keeps dead rows visible until the round ends, or the connection does.
func holdSnapshot(s *site, _ step) {
	conn := testkit.ConnectTo(s.t, s.database.URL)
	testkit.RunSQL(s.t, conn, "begin isolation level repeatable read; select txid_current()")
	s.atHealing = append(s.atHealing, func() { _ = conn.Close(context.Background()) })
}

func lagBehind(s *site, _ step) {
	s.standby.CatchUp()
	s.standby.Lag()
}

func failOver(s *site, _ step) {
	s.server.StopImmediately()
	s.standby.Promote()
	s.server = s.standby.Server
	s.address.Redirect(s.t, s.server.SuperURL())
}

func backUp(s *site, _ step) { s.backup = testkit.BackUp(s.t, s.database) }

func backUpAndUpgrade(s *site, at step) {
	backUp(s, at)
	s.roll(s.builds.program)
}

// restore follows docs/operate/backup.md, or runs a plain pg_restore while the brokers are stopped.
func restore(s *site, at step) {
	stopped := filter(s.brokers, func(b *testkit.Member) bool { return at.variant == "plain" || s.isPrevious(b) })
	for _, broker := range stopped {
		s.stop(broker, syscall.SIGTERM)
	}

	if at.variant == "plain" {
		_, _ = s.backup.RestorePlainly("") // it cannot drop a schema that has newer tables
	} else if output, err := s.backup.Restore(); err != nil {
		s.report(failedCommand, "the restore: %v: %s", err, output)
	}

	for _, broker := range stopped {
		s.start(broker)
	}
	if _, err := s.operate("migrate", "up"); err != nil {
		s.report(failedCommand, "after the restore: %v", err)
	}
}

func disturbStore(s *site, at step) {
	if at.variant == "outage" {
		s.storeProxy.Inject(s3test.Outage)
		return
	}
	s.storeProxy.Inject(s3test.Every(2, s3test.Refusal(http.StatusServiceUnavailable, "SlowDown")))
}

// runLeaderJobs makes every maintenance job due, including those that run once an hour.
func (s *site) runLeaderJobs() {
	status, _ := s.operator.Admin().Leader(s.t.Context()) // a caller that needs the jobs asks again
	var requests sync.WaitGroup
	for _, job := range status.Jobs {
		requests.Go(func() { _ = s.operator.Admin().RunJob(s.t.Context(), job.Name) })
	}
	requests.Wait()
}
