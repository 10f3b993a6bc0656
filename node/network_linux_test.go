package node_test

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/pg/pgtest"
)

// What this file asserts in real time is several times what the design promises, so that a busy machine does not fail it; what
// was measured is printed beside the promise.

// A network that breaks costs speed and nothing else. Each scenario has brokers and a database of its own.
func TestNetwork(t *testing.T) {
	if !enterLab(t) {
		return
	}
	buildBridge(t)
	server := laidOut(t)
	t.Run("a peer that stops answering delays nobody", func(t *testing.T) { silentPeer(t, server) })
	t.Run("brokers cut from each other go on", func(t *testing.T) { splits(t, server) })
	t.Run("a broker cut from the database leaves the work to others", func(t *testing.T) { cutFromDatabase(t, server) })
	t.Run("three of ten datagrams lost", func(t *testing.T) { lossyNetwork(t, server) })
	t.Run("all brokers restart and move", func(t *testing.T) { rollingMove(t, server) })
	t.Run("another cluster takes an address", func(t *testing.T) { reusedAddress(t, server) })
	t.Run("a broker behind NAT", func(t *testing.T) { behindNAT(t, server) })
}

// couriers go round the first brokers of the lab.
func (l *lab) couriers(t testing.TB, brokers int, pause time.Duration) (all []*courier) {
	for i := range brokers {
		from, to := l.hosts[i], l.hosts[(i+1)%brokers]
		what := fmt.Sprintf("%s to %s every %v", from.Name, to.Name, pause)
		all = append(all, startCourier(t, what, fmt.Sprintf("courier-%d-%v", i, pause),
			client.Config{URLs: []string{from.URL}}, client.Config{URLs: []string{to.URL}}, pause))
	}
	return all
}

// measure lets couriers run for a while and returns what they measured.
func measure(couriers []*courier, window time.Duration) times {
	lapOf(couriers)
	testkit.Pace(window)
	return lapOf(couriers)
}

func finishAll(t testing.TB, couriers []*courier) {
	t.Helper()
	for _, one := range couriers {
		one.finish(t)
	}
}

func silentPeer(t *testing.T, server *pgtest.Server) {
	l := startLab(t, server, 4)
	victim := l.hosts[3]
	couriers := l.couriers(t, 3, 25*time.Millisecond)
	const window = 8 * time.Second // in which the others first suspect the peer, and then give it up
	calm := measure(couriers, window)
	t.Logf("all well: %v", calm)
	run := victim.startID(t)
	unmoved := func(what string) {
		took := measure(couriers, window)
		t.Logf("%s: %v", what, took)
		for _, h := range l.hosts[:3] {
			testkit.Eventually(
				t,
				h.Name+" has noticed",
				func() bool { return slices.Contains([]string{"suspect", "dead"}, h.stateOf(t, run)) },
			)
		}
		require.Less(t, took.at(0.5), max(5*calm.at(0.5), 200*time.Millisecond), "the median, when %s", what)
		require.Less(t, took.at(0.99), max(5*calm.at(0.99), 2*time.Second), "the p99, when %s", what)
	}
	victim.Signal(syscall.SIGSTOP)
	unmoved("a peer is stopped")
	victim.Signal(syscall.SIGCONT)
	t.Logf("views are whole %v after it goes on", l.awaitWhole(t, 90*time.Second).Round(time.Millisecond))

	l.deafen(t, victim, "")
	for _, h := range l.hosts[:3] {
		h.lose(t, "INPUT", "-s "+victim.mesh)
	}
	unmoved("a peer is unreachable")
	l.heal(t)
	t.Logf("views are whole %v after it is reachable (promised: 45s)", l.awaitWhole(t, 90*time.Second).Round(time.Millisecond))
	finishAll(t, couriers)
}

func splits(t *testing.T, server *pgtest.Server) {
	l := startLab(t, server, 3)
	c := l.cluster()
	leader, epoch, _ := c.AwaitLeader(t, c[0], 0)
	for n, cut := range []struct {
		what string
		rule string
		// deaf hear none of the others.
		deaf []*host
		// more is how long the cut lasts once it is noticed: once longer than the 15 s in which missing peers are sought
		// often, else longer than it takes to be given up.
		more time.Duration
	}{
		{"neither TCP nor UDP passes", "", l.hosts, 20 * time.Second},
		{"TCP passes and UDP does not", "-p udp", l.hosts, 5 * time.Second},
		{"one broker speaks and hears nobody", "", l.hosts[2:], 5 * time.Second},
	} {
		t.Run(cut.what, func(t *testing.T) {
			w := ledger.Start(t, fmt.Sprint("orders-", n), c.URLs(), 4, 3)
			began := time.Now()
			for _, h := range cut.deaf {
				l.deafen(t, h, cut.rule)
			}
			for _, h := range cut.deaf {
				took := within(t, began, 30*time.Second, h.Name+" knows that it hears somebody no more", func() bool {
					return h.Metric(t, "waggle_mesh_unheard") > 0
				})
				t.Logf(
					"%s says that it hears somebody no more after %v (promised: 10s)",
					h.Name,
					took.Round(time.Millisecond),
				)
			}
			l.requireService(t, cut.what)
			testkit.Pace(cut.more)
			l.requireService(t, cut.what)
			l.requireOneLeader(t, leader.Name, epoch)
			l.heal(t)
			t.Logf("views are whole %v after the cut (promised: 45s)", l.awaitWhole(t, 90*time.Second).Round(time.Millisecond))
			l.requireOneLeader(t, leader.Name, epoch)
			w.Finish(t, true)
		})
	}
}

// requireService pushes through each broker and pops through the next.
func (l *lab) requireService(t testing.TB, queue string) {
	t.Helper()
	for i, h := range l.hosts {
		in, out := testkit.NewClient(t, h.URL), testkit.NewClient(t, l.hosts[(i+1)%len(l.hosts)].URL)
		for n := range 10 {
			began := time.Now()
			text := fmt.Sprintf("%s-%d-%d", h.Name, n, began.UnixNano())
			results, err := in.Push(t.Context(), []client.Item{{Queue: queue, Partition: h.Name, TransactionID: text}})
			require.NoError(t, err, "push through %s", h.Name)
			require.Equal(t, client.Queued, results[0].Status)
			got, err := out.Pop(
				t.Context(),
				client.PopRequest{Queue: queue, Partition: h.Name, AutoAck: true, Wait: true, Timeout: testkit.Timeout},
			)
			require.NoError(t, err)
			require.NotNil(t, got, "pushed through %s, popped through another", h.Name)
			require.Len(t, got.Messages, 1)
			require.Equal(t, text, got.Messages[0].TransactionID)
		}
	}
}

// requireOneLeader says that nobody else leads or has led.
func (l *lab) requireOneLeader(t testing.TB, name string, epoch int64) {
	t.Helper()
	for _, h := range l.hosts {
		now := h.Leader(t)
		require.NotNil(t, now.Name, "%s knows the leader", h.Name)
		require.Equal(t, name, *now.Name, "as %s sees it", h.Name)
		require.Equal(t, epoch, *now.Epoch, "as %s sees it", h.Name)
		leads := 0.0
		if h.Name == name {
			leads = 1
		}
		require.Equal(t, leads, h.Metric(t, "waggle_leader_is_leader"), h.Name)
	}
}

func cutFromDatabase(t *testing.T, server *pgtest.Server) {
	t.Run("nothing passes", func(t *testing.T) { leaderCutFromDatabase(t, startLab(t, server, 3), true) })
	t.Run("only answers are lost", func(t *testing.T) { leaderCutFromDatabase(t, startLab(t, server, 3), false) })
}

// leaderCutFromDatabase lets nothing from the database reach the leader, and nothing reach the database if alsoOut.
func leaderCutFromDatabase(t *testing.T, l *lab, alsoOut bool) {
	c := l.cluster()
	leader, epoch, _ := c.AwaitLeader(t, c[0], 0)
	var victim *host
	var others testkit.Cluster
	for _, h := range l.hosts {
		if h.Member == leader {
			victim = h
		} else {
			others = append(others, h.Member)
		}
	}
	w := ledger.Start(t, "orders", others.URLs(), 4, 3)
	began := time.Now()
	victim.lose(t, "INPUT", "-s "+bridgeAddress+" -p tcp --sport "+l.databasePort)
	if alsoOut {
		victim.lose(t, "OUTPUT", "-d "+bridgeAddress+" -p tcp --dport "+l.databasePort)
	}
	var next testkit.Leadership
	took := within(t, began, time.Minute, "another leads", func() bool {
		next = others[0].Leader(t)
		return next.Name != nil && *next.Name != victim.Name && *next.Epoch > epoch
	})
	t.Logf("another leads %v after the leader lost the database (promised of a frozen one: 11.5s)", took.Round(time.Millisecond))
	require.Zero(t, victim.Metric(t, "waggle_leader_is_leader"), "the old leader has known before that it is none")
	for _, m := range c {
		testkit.Eventually(
			t,
			m.Name+" hears the others all the same",
			func() bool { return m.Metric(t, "waggle_mesh_unheard") == 0 },
		)
	}
	l.heal(t)
	healed := time.Now()
	took = within(t, healed, 90*time.Second, "the broker serves again", func() bool {
		results, err := testkit.NewClient(t, victim.URL).Push(t.Context(), []client.Item{{Queue: "probe"}})
		return err == nil && results[0].Status == client.Queued
	})
	t.Logf("it serves again %v after the cut", took.Round(time.Millisecond))
	t.Logf("views are whole %v after the cut (promised: 45s)", l.awaitWhole(t, 90*time.Second).Round(time.Millisecond))
	l.requireService(t, "afterwards")
	require.Equal(t, next, others[0].Leader(t), "the leader of the meantime stays")
	w.Finish(t, true)
}

func lossyNetwork(t *testing.T, server *pgtest.Server) {
	l := startLab(t, server, 3)
	const window = 15 * time.Second
	busy, sparse := l.couriers(t, 3, 20*time.Millisecond), l.couriers(t, 3, 300*time.Millisecond)
	lapOf(sparse)
	t.Logf("nothing lost, a message every 20ms: %v", measure(busy, window))
	t.Logf("nothing lost, a message every 300ms: %v", lapOf(sparse))
	for _, h := range l.hosts {
		l.deafen(t, h, "-p udp -m statistic --mode random --probability 0.3")
	}
	lapOf(sparse)
	took := measure(busy, window)
	slow := lapOf(sparse)
	t.Logf("three of ten datagrams lost, a message every 20ms: %v (promised: p99 250ms)", took)
	t.Logf("three of ten datagrams lost, a message every 300ms: %v", slow)
	require.Less(t, took.at(0.99), 2*time.Second)
	require.Less(t, slow.at(0.99), 5*time.Second, "a lost wake is made up for by the next look")
	for _, h := range l.hosts {
		require.Positive(t, h.Metric(t, "waggle_mesh_gaps_total"), "%s notices what is lost", h.Name)
	}
	finishAll(t, append(busy, sparse...))
	l.heal(t)
	t.Logf("views are whole %v later", l.awaitWhole(t, 90*time.Second).Round(time.Millisecond))
}

func rollingMove(t *testing.T, server *pgtest.Server) {
	l := startLab(t, server, 3)
	w := ledger.Start(t, "orders", l.cluster().URLs(), 4, 3)
	for i, h := range l.hosts {
		other := l.hosts[(i+1)%len(l.hosts)]
		run := h.startID(t)
		began := time.Now()
		h.Signal(syscall.SIGTERM)
		took := within(t, began, 10*time.Second, "the others know that it left", func() bool { return other.stateOf(t, run) == "left" })
		t.Logf("%s has left, as %s sees it, after %v (promised: 1s)", h.Name, other.Name, took.Round(time.Millisecond))
		require.Zero(t, h.ExitCode(t, testkit.Timeout))
		h.move(t)
		h.start(t)
		h.AwaitListening(t)
	}
	t.Logf("views are whole %v after the last restart, with nobody left over (promised: 30s)", l.awaitWhole(t, time.Minute).Round(time.Millisecond))
	for _, h := range l.hosts {
		require.NotContains(t, h.Log.String(), "onflict", "%s met its own name", h.Name)
		for _, other := range l.hosts {
			if other != h {
				require.Contains(
					t,
					h.Log.String(),
					`"address":"`+other.mesh+":"+meshPort+`"`,
					"%s reaches %s where it is now",
					h.Name,
					other.Name,
				)
			}
		}
	}

	victim, other := l.hosts[1], l.hosts[2]
	run := victim.startID(t)
	began := time.Now()
	victim.Kill()
	took := within(
		t,
		began,
		30*time.Second,
		"the others know that it died",
		func() bool { return other.stateOf(t, run) == "dead" },
	)
	t.Logf(
		"%s is dead, as %s sees it, after %v (promised: 6.5s)",
		victim.Name,
		other.Name,
		took.Round(time.Millisecond),
	)
	victim.start(t)
	victim.AwaitListening(t)
	t.Logf("views are whole %v after its restart (the row of the one that died counts for 30s)",
		l.awaitWhole(t, 90*time.Second).Round(time.Millisecond))
	w.Finish(t, true)
}
