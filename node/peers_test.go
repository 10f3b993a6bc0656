package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api"
	"waggle/cli/doctor"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// spread is enough partitions that each broker owns some.
const spread = 40

func pushEphemeral(t *testing.T, m *testkit.Member, partition int) testkit.Response {
	t.Helper()
	body := fmt.Sprintf(`{"queue":"q","partition":"%d","messages":[{"payload":1}]}`, partition)
	return testkit.Call(t, http.MethodPost, m.URL+"/api/v1/ephemeral/push", body)
}

// fillEphemeral pushes one message to each partition, without retries.
func fillEphemeral(t *testing.T, m *testkit.Member) {
	t.Helper()
	for partition := range spread {
		got := pushEphemeral(t, m, partition)
		require.Equal(t, http.StatusCreated, got.Status, got.Body)
	}
}

// drainEphemeral returns how many messages one pop takes.
func drainEphemeral(t *testing.T, m *testkit.Member) int {
	t.Helper()
	got := testkit.Call(t, http.MethodGet, m.URL+"/api/v1/ephemeral/pop?queue=q&batch=1000&autoAck=true", "")
	var response struct{ Messages []json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(got.Body), &response))
	return len(response.Messages)
}

func requireForwarding(t *testing.T, a, b *testkit.Member) {
	t.Helper()
	fillEphemeral(t, a)
	require.Equal(t, spread, drainEphemeral(t, b))
	fillEphemeral(t, b)
	require.Equal(t, spread, drainEphemeral(t, a))
}

// doctorSays returns the texts of one kind of finding. The database may be empty.
func doctorSays(t *testing.T, finding, url, database string) string {
	t.Helper()
	config := doctor.Config{URLs: []string{url}, LookAtDatabase: database != "", DirectURL: database}
	report, err := doctor.Examine(t.Context(), config)
	require.NoError(t, err)

	var texts []string
	for _, f := range report.Findings {
		if f.Name == finding {
			texts = append(texts, f.Text)
		}
	}
	return strings.Join(texts, "\n")
}

func countKafkaBrokers(t *testing.T, m *testkit.Member) int {
	t.Helper()
	kafka, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddress()))
	require.NoError(t, err)
	defer kafka.Close()

	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), kafka)
	require.NoError(t, err)
	return len(metadata.Brokers)
}

func TestPeersOnAPhysicalCopyStayApart(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	primary := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(primary), pgtest.Finalized())
	standby := pgtest.NewStandby(t, primary) // it starts before the heartbeats that it will inherit
	production := testkit.StartKafkaCluster(t, database.URL, 1)[0]
	fillEphemeral(t, production)
	standby.CatchUp()
	standby.Promote()

	// The seed makes the two meshes meet.
	copied := database.On(standby.Server)
	staging := testkit.NewMember(t, "staging", copied, "WAGGLE_MESH_JOIN="+production.Mesh(t).Self.Address)
	staging.EnableKafka(t)
	staging.Restart(t)
	meshless := testkit.NewMember(t, "meshless", copied, "WAGGLE_MESH=off")
	meshless.Restart(t)

	require.Equal(t, 1, countKafkaBrokers(t, staging))
	require.Zero(t, drainEphemeral(t, staging))
	require.Zero(t, drainEphemeral(t, meshless))
	testkit.Eventually(t, "production's doctor names the staging broker", func() bool {
		return strings.Contains(doctorSays(t, "unregistered-peer", production.URL, ""), "staging")
	})
	require.Contains(t, doctorSays(t, "unregistered-peer", meshless.URL, copied), production.Name)
	require.Contains(t, doctorSays(t, "unregistered-peer", meshless.URL, database.URL), "meshless at")

	fillEphemeral(t, staging)
	require.Equal(t, spread, drainEphemeral(t, production))
	require.Equal(t, spread, drainEphemeral(t, staging))
	require.Empty(t, production.Mesh(t).Peers)
	require.Empty(t, staging.Mesh(t).Peers)
}

func TestPeersOfTheOriginalDoNotBlockANewIdentity(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	primary := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(primary))
	testkit.StartCluster(t, database.URL, 1)
	standby := pgtest.NewStandby(t, primary)
	standby.Promote()

	renew := func(url string) *testkit.Process {
		return testkit.StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + url}, nil, "migrate", "new-identity")
	}
	onCopy, onOriginal := renew(database.On(standby.Server)), renew(database.URL)
	require.Zero(t, onCopy.ExitCode(t, testkit.Timeout), onCopy.Log)
	require.NotZero(t, onOriginal.ExitCode(t, testkit.Timeout))
	onOriginal.Log.Await(t, "stop them")
}

func TestPeersStayTogetherInAFailover(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	primary := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(primary))
	standby := pgtest.NewStandby(t, primary)
	proxy := pgtest.NewProxy(t, database.URL)
	c := testkit.StartCluster(t, proxy.URL(), 2)
	late := testkit.NewMember(t, "late", proxy.URL(), "WAGGLE_SPOOL_DIR="+t.TempDir())
	late.Restart(t)
	late.Signal(syscall.SIGTERM)
	late.ExitCode(t, testkit.Timeout)
	c.AwaitMesh(t)

	standby.CatchUp()
	primary.StopImmediately()
	defer primary.Start()
	late.Launch(t)
	late.Log.Await(t, "accepting pushes into the spool")
	requireForwarding(t, c[0], c[1])

	standby.Promote()
	proxy.Redirect(t, standby.SuperURL())
	late.AwaitListening(t)
	fillEphemeral(t, late)
	append(c, late).AwaitMesh(t)
	require.Positive(t, drainEphemeral(t, c[0]))
	requireForwarding(t, late, c[1])
	require.Empty(t, doctorSays(t, "unregistered-peer", late.URL, proxy.URL()))
}

func TestPeersJoinWithoutFailedCalls(t *testing.T) {
	t.Parallel()
	for _, mesh := range []string{"WAGGLE_MESH=on", "WAGGLE_MESH=off"} {
		database := pgtest.New(t).URL
		c := testkit.StartCluster(t, database, 2, mesh)
		joiner := testkit.NewMember(t, "joiner", database, mesh)
		joiner.Launch(t)
		testkit.Eventually(t, "the new broker owns partitions", func() bool {
			fillEphemeral(t, c[0])
			got := testkit.Call(t, http.MethodGet, c[1].URL+"/api/v1/ephemeral/pop?queue=q&batch=99&autoAck=true", "")
			require.Equal(t, http.StatusOK, got.Status, got.Body)
			return strings.Contains(joiner.Log.String(), `"msg":"listening"`) &&
				joiner.Metric(t, `waggle_ephemeral_messages_total{event="pushed"}`) > 0
		})
		fillEphemeral(t, joiner)
	}
}

func TestPeersThatAreStartingFailNoCall(t *testing.T) {
	t.Parallel()
	startup := api.NewStartup("test", func() api.Readiness { return api.Readiness{Code: "WG0001"} })
	startup.Abandon()
	var pushes atomic.Int32
	starting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && pushes.Add(1) > 2 {
			_, _ = fmt.Fprint(w, "{}")
			return
		}
		startup.ServeHTTP(w, r)
	}))
	defer starting.Close()

	testkit.Program(t) // building it can take longer than the row stays live
	database := pgtest.New(t).URL
	testkit.RunSQL(t, testkit.ConnectTo(t, database),
		"insert into waggle.broker values (gen_random_uuid(), 'starting', '', $1, '', 10, 27, 5, 1, 2)", starting.URL)
	m := testkit.StartCluster(t, database, 1, "WAGGLE_MESH=off")[0]
	for _, path := range []string{"pop?queue=q", "queues"} {
		got := testkit.Call(t, http.MethodGet, m.URL+"/api/v1/ephemeral/"+path, "")
		require.Equal(t, http.StatusOK, got.Status, got.Body)
	}
	fillEphemeral(t, m)
	require.Greater(t, pushes.Load(), int32(2))
}

func TestPeersAreJudgedWithoutTheReplayFunction(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	primary := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(primary), pgtest.Finalized())
	database.Administer(t, "revoke execute on function pg_last_xact_replay_timestamp from public")
	standby := pgtest.NewStandby(t, primary)
	production := testkit.StartKafkaCluster(t, database.URL, 2)
	standby.CatchUp()
	standby.Promote()

	staging := testkit.StartKafkaCluster(t, database.On(standby.Server), 1, "WAGGLE_MESH=off")[0]
	require.Equal(t, 1, countKafkaBrokers(t, staging))
	production.AwaitMesh(t)
	requireForwarding(t, production[0], production[1])
}

func TestPeersAtAWrongAddressGetNoRequests(t *testing.T) {
	t.Parallel()
	other := testkit.StartCluster(t, pgtest.New(t).URL, 1)
	_, epoch, _ := other.AwaitLeader(t, other[0], 0)
	fillEphemeral(t, other[0])

	database := pgtest.New(t).URL
	leader := testkit.StartCluster(t, database, 1, "WAGGLE_HTTP_ADVERTISE="+strings.TrimPrefix(other[0].URL, "http://"))
	leader.AwaitLeader(t, leader[0], 0)
	follower := testkit.NewMember(t, "follower", database)
	follower.Restart(t)
	append(leader, follower).AwaitMesh(t)

	require.Contains(t, testkit.Call(t, http.MethodGet, follower.URL+"/ui/cluster", "").Body, "unknown")
	require.Contains(t, other[0].Log.Await(t, "WG0107"), "another cluster", "the dashboard names its requests")

	for path, body := range map[string]string{"cluster/leader/step-down": "", "ephemeral/reset": `{"queue":"q"}`} {
		got := testkit.Call(t, http.MethodPost, follower.URL+"/api/v1/"+path, body)
		require.GreaterOrEqual(t, got.Status, http.StatusInternalServerError, got.Body)
	}
	require.Zero(t, drainEphemeral(t, follower))
	require.Equal(t, spread, drainEphemeral(t, other[0]))
	require.Equal(t, epoch, *other[0].Leader(t).Epoch)
	require.Contains(t, doctorSays(t, "wrong-address", follower.URL, ""), "another broker responds there")
}
