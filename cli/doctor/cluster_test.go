package doctor

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/client"
	"waggle/internal/testkit/longtest"
	"waggle/node"
	"waggle/pg/pgtest"
)

// startBrokers starts brokers in this process, one for each change of the configuration, and returns their URLs.
func startBrokers(t *testing.T, database string, changes ...func(*node.Config)) []string {
	t.Helper()
	var urls []string
	for i, change := range changes {
		config := brokerConfig(fmt.Sprint("broker-", i+1), database)
		change(&config)
		n, err := node.New(config, zap.NewNop())
		require.NoError(t, err)
		require.NoError(t, n.Start(t.Context()))
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			_ = n.Stop(ctx) // some have lost their database
		})
		urls = append(urls, n.URL())
	}
	return urls
}

func brokerConfig(name, database string) node.Config {
	config := node.DefaultConfig("1.2.3")
	config.Name, config.DatabaseURL, config.Listen, config.MeshListen, config.DrainDelay = name, database, "127.0.0.1:0", "127.0.0.1:0", 0
	return config
}

func asIs(*node.Config) {}

// settled examines until a finding is there, or gone: gossip and election take a moment.
func settled(t *testing.T, config Config, name string, there bool) *Report {
	t.Helper()
	for began := time.Now(); ; {
		report := examine(t, config)
		if report.Has(name) == there {
			return report
		}
		require.Less(t, time.Since(began), 20*time.Second, "%s there: %t", name, !there)
	}
}

// saying examines until a finding says something.
func saying(t *testing.T, config Config, name, text string) Finding {
	t.Helper()
	for began := time.Now(); ; {
		f := requireFinding(t, settled(t, config, name, true), name)
		if strings.Contains(f.Text, text) {
			return f
		}
		require.Less(t, time.Since(began), 20*time.Second, "it never said %q", text)
	}
}

func TestAHealthyClusterIsFoundHealthy(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())
	config := Config{URLs: startBrokers(t, db.URL, asIs, asIs, asIs), DirectURL: db.SuperURL}
	settled(t, config, "no-leader", false)
	report := settled(t, config, "split-mesh", false)
	require.Equal(t, 3, report.Brokers)
	require.True(t, report.Database)
	require.Regexp(t, `^a commit takes [\d.]+ ms \([\d,]+ per second\): `, requireFinding(t, report, "expected-throughput").Text)
	require.Regexp(t, `^\d+\.\d+$`, report.PostgreSQL)
	for _, f := range report.Findings {
		// The snapshots are those of the brokers' own statements, which a test finds old after a millisecond.
		require.Contains(t, []string{"expected-throughput", "slow-commits", "far-database", "old-snapshot"}, f.Name)
	}

	config.URLs = config.URLs[:1]
	report = examine(t, config)
	require.Equal(t, 3, report.Brokers, "one tells of the others")
	require.False(t, report.Has("broker-not-asked"))
}

// As seen from outside of a network of containers.
func TestBrokersWhoseOwnAddressesLeadNowhere(t *testing.T) {
	t.Parallel()
	urls := startBrokers(t, pgtest.New(t).URL, asIs, asIs)
	outside := strings.NewReplacer("127.0.0.1", "127.9.9.9")
	front := proxied(t, urls[0], func(r *http.Response) error {
		body, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(strings.NewReader(outside.Replace(string(body))))
		return err
	})
	report := settled(t, Config{URLs: []string{front}}, "broker-not-asked", true)
	require.Equal(t, 1, report.Brokers)
	f := requireFinding(t, report, "broker-not-asked")
	require.Contains(t, f.Text, "broker-2 is alive")
	require.Contains(t, requireFinding(t, report, "address-not-reached").Text, outside.Replace(urls[1]))
	require.False(t, report.Has("wrong-address"))
	require.Contains(t, f.Remedy, "--url "+front+","+outside.Replace(urls[1]))
}

func TestJobsOfALeader(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	execute(t, db.SuperURL, "revoke delete on waggle.trace from "+pgtest.Role,
		// An earlier leader had both; this one knows nothing of the first and has the second switched off.
		"insert into waggle.job (name, next_due) values ('forgotten', now() - interval '1 hour'), ('partitions', now() - interval '1 day')")
	urls := startBrokers(t, db.URL, func(c *node.Config) { c.PartitionIdle = 0 })
	cl, err := client.New(client.Config{URLs: urls})
	require.NoError(t, err)
	t.Cleanup(cl.Close)
	for _, config := range []Config{{URLs: urls}, {DirectURL: db.SuperURL}} {
		saying(t, config, "job-failing", "traces failed: ")
		saying(t, config, "job-overdue", "forgotten should have run 1h0m")
	}
	require.NoError(t, cl.Admin().SwitchJob(t.Context(), "forgotten", false))
	report := settled(t, Config{DirectURL: db.SuperURL}, "job-overdue", false)
	require.Equal(t, "`waggle leader enable forgotten`", requireFinding(t, report, "job-off").Remedy)
}

func TestAnIndexThatIsBuiltForLongIsNotOverdue(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	reader, watch := connect(t, db.URL), connect(t, db.URL)
	_, err := reader.Exec(t.Context(), "begin isolation level repeatable read; select 1") // which the build waits for
	require.NoError(t, err)
	startBrokers(t, db.URL, asIs)
	require.Eventually(t, func() bool {
		aged, err := watch.Exec(t.Context(), "update waggle.job set next_due = next_due - interval '10 minutes' where name = 'indexes'")
		return err == nil && aged.RowsAffected() > 0
	}, 20*time.Second, 20*time.Millisecond, "the leader begins to build")
	report := settled(t, Config{DirectURL: db.SuperURL}, "no-leader", false)
	require.False(t, report.Has("job-overdue"))
	require.NoError(t, reader.Close(t.Context()))
}

func TestBrokersThatDoNotFitTogether(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	neverLead := func(c *node.Config) { c.NeverLead = true }
	urls := startBrokers(t, db.URL, neverLead,
		func(c *node.Config) { c.NeverLead, c.MeshPlaintext, c.Version = true, true, "1.2.4" },
		func(c *node.Config) { c.NeverLead, c.MeshOff = true, true })
	for _, config := range []Config{{URLs: urls}, {URLs: urls, DirectURL: db.SuperURL}} {
		report := settled(t, config, "split-mesh", true)
		require.Contains(t, requireFinding(t, report, "split-mesh").Text, "mesh encryption is off for that broker")
		require.Contains(t, requireFinding(t, report, "mesh-off").Text, "broker-3 runs")
		require.Contains(t, requireFinding(t, report, "mixed-versions").Text, "1.2.4 on broker-2")
		require.True(t, report.Has("no-leader"))
	}
}

func TestBrokersThatAreNotWell(t *testing.T) {
	t.Parallel()
	proxy := pgtest.NewProxy(t, pgtest.New(t).URL)
	urls := startBrokers(t, proxy.URL(), asIs)

	late := proxied(t, urls[0], func(r *http.Response) error {
		r.Header.Set("Date", time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat))
		return nil
	})
	f := requireFinding(t, examine(t, Config{URLs: []string{late}}), "clock-skew")
	require.Regexp(t, `is (59m59s|1h0m0s|1h0m1s) behind`, f.Text)

	proxy.Redirect(t, "postgres://127.0.0.1:1/")
	proxy.Cut()
	report := settled(t, Config{URLs: []string{urls[0], "http://127.0.0.1:1"}}, "broker-unhealthy", true)
	require.Contains(t, requireFinding(t, report, "broker-unhealthy").Text, urls[0]+" is unhealthy: it cannot write to the database (database_")
	require.Contains(t, requireFinding(t, report, "broker-unreachable").Text, "refused")
}

func TestABrokerThatHangs(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	report := examine(t, Config{URLs: []string{"http://" + listener.Addr().String()}})
	require.Contains(t, requireFinding(t, report, "broker-unreachable").Text, "the broker is hung")
}

func TestRoomForBrokers(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	allow := func(connections int) {
		execute(t, server.SuperURL(), fmt.Sprint("alter system set max_connections = ", connections))
		server.Stop()
		server.Start()
	}
	allow(45)
	db := pgtest.New(t, pgtest.On(server), pgtest.Finalized())
	config := Config{DirectURL: db.SuperURL}
	startBrokers(t, db.URL, asIs, func(c *node.Config) { c.Pool = 23 })
	f := saying(t, config, "no-room-for-restart", "need 55 connections, but max_connections leaves them 34")
	require.Equal(t, "Set max_connections to 71 or more.", f.Remedy)

	startBrokers(t, db.URL, func(c *node.Config) { c.Name = "broker-3" })
	f = saying(t, config, "too-few-connections", "the brokers need 35 connections, but max_connections leaves them 34")
	require.Contains(t, f.Remedy, "Set max_connections to 78 or more")
	allow(78)
	require.False(t, settled(t, config, "too-few-connections", false).Has("no-room-for-restart"))
}

func TestABrokerThatWasKilled(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	db := pgtest.New(t)
	urls := startBrokers(t, db.URL, asIs)
	victim, address := startProcess(t, "victim", db.URL)
	settled(t, Config{URLs: []string{urls[0], address}}, "split-mesh", false)
	require.NoError(t, victim.Kill())

	config := Config{URLs: urls}
	require.Contains(t, requireFinding(t, settled(t, config, "broker-lost", true), "broker-lost").Text, "victim (127.0.0.1:")

	// The others forget it after a minute. The database does not, and is asked alone here.
	execute(t, db.URL, "update waggle.broker set seen_at = seen_at - interval '5 minutes' where name = 'victim'")
	config = Config{DirectURL: db.URL}
	require.Regexp(t, `victim \(`+address+`\) disappeared without a clean shutdown 5m(\d+s)? ago`,
		requireFinding(t, examine(t, config), "broker-lost").Text)

	startProcess(t, "victim", db.URL)
	require.False(t, examine(t, config).Has("broker-lost"), "it came back")
}

// proxied returns the URL of a proxy that stands before a broker and changes its answers.
func proxied(t *testing.T, broker string, change func(*http.Response) error) string {
	t.Helper()
	target, err := url.Parse(broker)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = change
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}

func TestAGroupThatIsBehind(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())
	urls := startBrokers(t, db.URL, asIs)
	cl, err := client.New(client.Config{URLs: urls})
	require.NoError(t, err)
	t.Cleanup(cl.Close)
	_, err = cl.Push(t.Context(), []client.Item{{Queue: "bills"}, {Queue: "bills"}})
	require.NoError(t, err)
	_, err = cl.Pop(t.Context(), client.PopRequest{Queue: "bills", Group: "ledger", Mode: "all", Batch: 1})
	require.NoError(t, err)
	config := Config{URLs: urls, DirectURL: db.URL}
	require.False(t, examine(t, config).Has("group-behind"))
	execute(t, db.URL, "update waggle.segment set created_at = created_at - interval '1 hour'")
	require.Contains(t, requireFinding(t, examine(t, config), "group-behind").Text, "group ledger of queue bills has 2 messages to consume")

	execute(t, db.URL, "update waggle.cursor set committed = 0, lease = '00000000-0000-0000-0000-000000000000', "+
		"lease_expires_at = now() + interval '1 hour'")
	report := examine(t, config)
	require.False(t, report.Has("group-behind"), "its only message waits for a retry")
}

func TestAQueueWithoutConsumer(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	urls := startBrokers(t, db.URL, func(c *node.Config) { c.MetricsFlush = time.Second })
	cl, err := client.New(client.Config{URLs: urls})
	require.NoError(t, err)
	t.Cleanup(cl.Close)
	push := func() {
		_, err := cl.Push(t.Context(), []client.Item{{Queue: "letters"}})
		require.NoError(t, err)
	}
	push()
	conn := connect(t, db.URL)
	require.Eventually(t, func() bool {
		aged, err := conn.Exec(t.Context(), "update waggle.queue_metric set bucket = bucket - interval '16 minutes' where push_messages > 0")
		return err == nil && aged.RowsAffected() > 0
	}, 20*time.Second, 50*time.Millisecond, "the broker writes down what was pushed")
	push()
	config := Config{DirectURL: db.URL}
	require.Contains(t, requireFinding(t, settled(t, config, "queue-without-consumer", true), "queue-without-consumer").Text, "queue letters grew by 2 messages")
	_, err = cl.Pop(t.Context(), client.PopRequest{Queue: "letters", Group: "postman", Mode: "new"})
	require.NoError(t, err)
	settled(t, config, "queue-without-consumer", false)
}
