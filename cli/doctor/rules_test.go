package doctor

import (
	"errors"
	"flag"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/schema"
)

// Rules that reality provokes are tested in database_test.go and cluster_test.go; here stand the limits between findings, and what
// a test cannot bring about.
func TestRules(t *testing.T) {
	t.Parallel()
	now := time.Now()
	registered := func(names ...string) []cluster.Broker {
		var all []cluster.Broker
		for _, name := range names {
			all = append(all, cluster.Broker{Registration: cluster.Registration{
				Name:    name,
				StartID: uuid.NewSHA1(uuid.Nil, []byte(name)), Build: schema.Build{Version: "1"},
			}})
		}
		return all
	}
	withDatabase := func(d DatabaseFacts) Facts {
		return Facts{Limits: Limits{Pool: 16, Lag: time.Minute, Snapshot: time.Minute}, Database: &d}
	}
	roomy := func(change func(*pg.ServerState)) *pg.ServerState {
		s := &pg.ServerState{Clock: now, MaxConnections: 103, Reserved: 3, Connected: 10, SharedBuffers: 128 << 20}
		change(s)
		return s
	}
	nothing := func(*pg.ServerState) {}
	seen := func(state string, self bool) client.MeshMember {
		return client.MeshMember{Name: state, StartID: state, State: state, Self: self, Registered: true}
	}
	viewed := func(members ...client.MeshMember) Facts {
		return Facts{Brokers: []BrokerFacts{{Cluster: &client.Cluster{Self: "a", Members: []client.Member{{Name: "a", State: "alive"}}}, Members: members}}}
	}

	for name, test := range map[string]struct {
		facts Facts
		want  []string
	}{
		"nothing seen, nothing said": {Facts{}, nil},
		"a server without connections": {
			Facts{Unreachable: []error{&pgconn.PgError{Code: "53300"}, errors.New("refused")}},
			[]string{"connections-used-up", "database-unreachable"},
		},

		"room for five brokers, and for one more": {withDatabase(DatabaseFacts{Server: roomy(nothing), Registry: registered("1", "2", "3", "4")}), nil},
		"room for five brokers, and no more":      {withDatabase(DatabaseFacts{Server: roomy(nothing), Registry: registered("1", "2", "3", "4", "5")}), []string{"no-room-for-restart"}},
		"no room for six brokers":                 {withDatabase(DatabaseFacts{Server: roomy(nothing), Registry: registered("1", "2", "3", "4", "5", "6")}), []string{"too-few-connections"}},
		"89 of 100 connections":                   {withDatabase(DatabaseFacts{Server: roomy(func(s *pg.ServerState) { s.Connected = 89 })}), nil},
		"90 of 100 connections":                   {withDatabase(DatabaseFacts{Server: roomy(func(s *pg.ServerState) { s.Connected = 90 })}), []string{"connections-nearly-used-up"}},
		"a database clock that is behind":         {withDatabase(DatabaseFacts{Ahead: -6 * time.Second}), []string{"clock-skew"}},
		"a broker clock within what is measured":  {Facts{Brokers: []BrokerFacts{{Ahead: 4 * time.Second}}}, nil},

		"just enough room for a broker of one lane": {
			Facts{Limits: Limits{Pool: 16, Lanes: 1}, Database: &DatabaseFacts{Server: roomy(func(s *pg.ServerState) { s.MaxConnections = 18 + 3 }), Registry: registered("1")}},
			[]string{"no-room-for-restart"},
		},
		"too little for one of two, which takes more than its pool": {
			Facts{Limits: Limits{Pool: 16, Lanes: 2}, Database: &DatabaseFacts{Server: roomy(func(s *pg.ServerState) { s.MaxConnections = 18 + 3 }), Registry: registered("1")}},
			[]string{"too-few-connections"},
		},

		"a snapshot of 59 s":  {withDatabase(DatabaseFacts{Holders: []pg.Holder{{Kind: "session", Seconds: 59, Transactions: 1e9}}}), nil},
		"a snapshot of 61 s":  {withDatabase(DatabaseFacts{Holders: []pg.Holder{{Kind: "session", Seconds: 61}}}), []string{"old-snapshot"}},
		"a slot that is read": {withDatabase(DatabaseFacts{Holders: []pg.Holder{{Kind: "slot", Transactions: 10}}}), nil},
		"a slot and a standby that are far behind": {
			withDatabase(DatabaseFacts{Holders: []pg.Holder{{Kind: "slot", Transactions: 1e6}, {Kind: "session", Transactions: 1e6}}}),
			[]string{"slot-holds-rows", "slot-holds-rows"},
		},
		"dead rows among many live ones": {withDatabase(DatabaseFacts{Tables: []pg.TableState{{Dead: 100_000, Live: 1e6}}}), nil},
		"updates of another table":       {withDatabase(DatabaseFacts{Tables: []pg.TableState{{Updates: 1e6}}}), nil},
		"statistics that find room in some pages, and in none": {
			withDatabase(DatabaseFacts{Tables: []pg.TableState{{Name: "partition_stat", Updates: 1e6, HOT: 4e5}, {Name: "queue_stat", Updates: 1e6, HOT: 1e5}}}),
			[]string{"costly-updates"},
		},

		"a broker that has just taken the lock": {
			withDatabase(DatabaseFacts{Leader: &pg.LeaderState{Holders: []pg.LockHolder{{Application: "waggle leader a"}}}, Registry: registered("a")}),
			[]string{"no-leader"},
		},
		"a leader that was silent for a lease and a half": {
			withDatabase(DatabaseFacts{Leader: &pg.LeaderState{Leads: true, SeenAgo: 15 * time.Second}, Registry: registered("a")}), []string{"no-leader"},
		},
		"no leader by the brokers' word": {Facts{Leader: &client.LeaderStatus{}}, []string{"no-leader"}},
		"late jobs while nobody leads": {
			Facts{Leader: &client.LeaderStatus{Jobs: []client.Job{{Name: "retention", Enabled: true, NextDue: new(now.Add(-time.Hour))}}}}, []string{"no-leader"},
		},
		"late jobs by the brokers' word": {
			Facts{Leader: &client.LeaderStatus{Name: "a", Jobs: []client.Job{{Enabled: true, NextDue: new(now.Add(-time.Hour))}, {Enabled: true, NextDue: &now}}}},
			[]string{"job-overdue"},
		},

		"a job that has been building an index for 50 min, and others that have not": {
			Facts{Leader: &client.LeaderStatus{Name: "a", Jobs: []client.Job{
				{Enabled: true, NextDue: new(now.Add(-45 * time.Minute)), LastStart: new(now.Add(-50 * time.Minute)), LastSuccess: new(now.Add(-time.Hour))},
				{Enabled: true, NextDue: new(now.Add(-45 * time.Minute)), LastStart: new(now.Add(-50 * time.Minute)), LastFailure: new(now.Add(-49 * time.Minute))},
				{Enabled: true, NextDue: new(now.Add(-56 * time.Minute)), LastStart: new(now.Add(-61 * time.Minute))},
			}}},
			[]string{"job-overdue", "job-overdue"},
		},

		"a broker that is heard":                {viewed(seen("alive", false)), nil},
		"a broker that only the registry knows": {viewed(seen("unheard", false)), []string{"split-mesh"}},
		"a broker that nobody hears any more":   {viewed(seen("dead", false)), []string{"broker-lost"}},
		"a broker that has lost its database, and lives": {
			Facts{
				Brokers:  []BrokerFacts{{Members: []client.MeshMember{{StartID: uuid.Nil.String(), State: "alive"}}}},
				Database: &DatabaseFacts{Registry: []cluster.Broker{{SeenAgo: time.Minute}}},
			}, nil,
		},
		"a broker that signed off":                  {viewed(seen("left", false)), nil},
		"a broker without a mesh hears nobody else": {viewed(seen("off", true), seen("unheard", false)), []string{"mesh-off"}},

		"a database behind a floor that this build does not know": {
			withDatabase(DatabaseFacts{Schema: &schema.Status{Database: schema.DatabaseStatus{Current: 9}, Build: schema.BuildStatus{Verdict: schema.Newer, PendingFinalize: []int{9}}}}),
			[]string{"gate-closed"},
		},
		"a database whose brokers are of another release than this program": {
			Facts{Brokers: []BrokerFacts{{}}, Database: &DatabaseFacts{Schema: &schema.Status{
				Database: schema.DatabaseStatus{Current: 9}, Build: schema.BuildStatus{Verdict: schema.Older},
			}}},
			[]string{"not-looked-at"},
		},
		"a database that only brokers reach": {
			Facts{Brokers: []BrokerFacts{{}}, Unreachable: []error{&pgconn.ConnectError{Config: &pgconn.Config{}}}}, []string{"not-looked-at"},
		},
		"one message that waits for long beside many that do not": {
			withDatabase(DatabaseFacts{Lag: append(make([]pg.GroupLag, 50), pg.GroupLag{Records: 1, Seconds: 61})}), []string{"group-behind"},
		},
		"a group that is behind and has no consumer is said once": {
			withDatabase(DatabaseFacts{
				Lag:    []pg.GroupLag{{Queue: "q", Records: 1, Seconds: 61}, {Queue: "other", Records: 1, Seconds: 59}},
				Unread: []pg.UnreadQueue{{Tenant: uuid.Nil.String(), Name: "q"}},
			}),
			[]string{"queue-without-consumer"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, f := range judge(&test.facts) {
				got = append(got, f.Name)
			}
			require.Equal(t, test.want, got)
		})
	}
}

func TestTheWorstComesFirst(t *testing.T) {
	t.Parallel()
	findings := judge(&Facts{Missed: []string{"x"}, Pooled: []string{"direct-url"}, Database: &DatabaseFacts{Ahead: time.Minute}})
	var got []Severity
	for _, f := range findings {
		got = append(got, f.Severity)
	}
	require.Equal(t, []Severity{Problem, Warning, Remark}, got)
}

// What is said of throughput stands on the published figures. They move from release to release, the estimate needs not.
func TestThroughputIsThatOfTheBenchmarks(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../docs/reference/benchmarks.md")
	require.NoError(t, err)
	for i, row := range []string{"push1", "push100"} {
		line := regexp.MustCompile(`(?m)^\| ` + row + ` \| [\d,]+ \|.*$`).FindString(string(text))
		cells := strings.Split(line, " | ")
		require.Greater(t, len(cells), 7, row)
		number := func(at int) float64 {
			n, err := strconv.ParseFloat(cells[at], 64)
			require.NoError(t, err)
			return n
		}
		require.InEpsilon(t, number(6), published[i].commits, 0.5, "commits of %s", row)
		require.InEpsilon(t, number(4)+number(5), float64(published[i].cpu)/1000, 0.5, "processor time of %s", row)
	}
}

func TestOnlyWhatBindsIsExpected(t *testing.T) {
	t.Parallel()
	for commit, want := range map[time.Duration]string{
		time.Millisecond: "a commit takes 1.0 ms (1,000 per second): expect " +
			"about 20,000 messages/s per CPU core with single-message pushes " +
			"and about 200,000 messages/s per CPU core with batches of 100",
		20 * time.Millisecond: "a commit takes 20.0 ms (50 per second): expect " +
			"up to 5,300 messages/s with single-message pushes and up to 42,000 messages/s with batches of 100",
	} {
		require.Equal(t, want, expected(commit).Text)
	}
}

func TestFinalizeMayRunOnceNoOlderBrokerDoes(t *testing.T) {
	t.Parallel()
	wanted := map[bool]string{false: "migration 11 can be applied now", true: "migration 11 must wait"}
	for blocks, want := range wanted {
		status := &schema.Status{
			Database: schema.DatabaseStatus{Current: 10}, Build: schema.BuildStatus{Verdict: schema.Admitted, PendingFinalize: []int{11}},
			Brokers: []schema.Member{{Blocks: blocks}},
		}
		findings := gate(&Facts{Database: &DatabaseFacts{Schema: status}})
		require.Len(t, findings, 1)
		require.Contains(t, findings[0].Text, want)
	}
}

var update = flag.Bool("update", false, "write the table into docs/reference/doctor.md")

func TestDocument(t *testing.T) {
	t.Parallel()
	const page = "../../docs/reference/doctor.md"
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	marks := regexp.MustCompile(`(?s)(<!-- findings:begin[^\n]*-->\n)(.*)(<!-- findings:end -->)`)
	written := marks.FindStringSubmatch(string(text))
	require.NotNil(t, written)
	if *update {
		text = marks.ReplaceAll(text, []byte("${1}"+strings.ReplaceAll(Table(), "$", "$$")+"${3}"))
		require.NoError(t, os.WriteFile(page, text, 0o644))
		return
	}
	require.Equal(t, Table(), written[2], "go test ./cli/doctor -run TestDocument -update writes it anew")
}

// Made-up facts do not count: what is judged here has to come about in reality, too.
func TestEveryKindIsNamedOnceAndProvoked(t *testing.T) {
	t.Parallel()
	// A name counts where a test demands the finding, or as a row of TestWhatIsWrongInADatabase.
	demand := regexp.MustCompile(`(?m)requireFinding\(t, .*?"([a-z-]+)"\)|saying\(t, .*?"([a-z-]+)", |settled\(t, .*?"([a-z-]+)", true\)|` +
		`require\.True\(t, .*?\.Has\("([a-z-]+)"\)|^\t\t"([a-z-]+)": +\{\[\]string\{|^\t\t"([a-z-]+)": \{$`)
	var provoked []string
	for _, file := range []string{
		"database_test.go", "managed_test.go", "cluster_test.go", "pretence_test.go", "tokens_test.go", "spool_test.go",
		"connectors_test.go", "open_messages_test.go", "installation_test.go", "kafka_test.go", "sequences_test.go",
		"sizes_test.go", "objects_test.go", "restore_test.go",
	} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, found := range demand.FindAllStringSubmatch(string(text), -1) {
			provoked = append(provoked, strings.Join(found[1:], ""))
		}
	}
	var names []string
	for _, k := range table {
		require.NotContains(t, names, k.Name)
		require.True(t, slices.Contains(order, k.Severity), k.Name)
		require.NotContains(t, k.Meaning+k.Remedy, "|", k.Name)
		require.Contains(t, provoked, k.Name, "no test provokes it")
		names = append(names, k.Name)
	}
}

func TestFiguresAreReadable(t *testing.T) {
	t.Parallel()
	for n, want := range map[float64]string{8: "8", 782: "780", 9999: "10,000", 26_412: "26,000", 1_042_000: "1,000,000"} {
		require.Equal(t, want, rounded(n))
	}
}
