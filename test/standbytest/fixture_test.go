package standbytest_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// cutOffFor is how long a broker has to respond too early. A slow machine can hide a fault, but cannot fail a test.
const cutOffFor = 200 * time.Millisecond

const connectors = `
sources:
  hooks: {type: http, queue: hooks}
outboxes:
  shop: {table: public.events}
`

// cluster is two brokers on a primary with a synchronous standby.
type cluster struct {
	standby       *pgtest.Standby
	admin         *pgx.Conn
	first, second *testkit.Member
}

// The cases share the servers and run one after another.
func TestRepeatedRequestsWaitForTheStandby(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	primary := pgtest.NewServer(t, nil)
	standby := pgtest.NewStandby(t, primary)
	standby.Synchronous()
	database := pgtest.New(t, pgtest.On(primary), pgtest.Finalized())
	testkit.RunSQL(t, testkit.ConnectTo(t, database.URL), ownOutbox)

	settings := testkit.ConnectorsFile(t, connectors)
	c := &cluster{standby: standby, admin: testkit.ConnectTo(t, primary.SuperURL())}
	start := func(name string) *testkit.Member {
		m := testkit.NewMember(t, name, database.URL, settings)
		m.EnableKafka(t)
		m.EnableSQS(t)
		m.Restart(t)
		return m
	}
	c.first, c.second = start("first"), start("second")

	t.Run("messages", c.testMessages)
	t.Run("features", c.testFeatures)
	t.Run("administration", c.testAdministration)
	t.Run("kafka", c.testKafka)
	t.Run("sqs", c.testSQS)
	t.Run("unconfirmed", func(t *testing.T) { c.testUnconfirmed(t, database) })
}

// testUnconfirmed makes every wait for the standby fail at once, as it would after a timeout.
func (c *cluster) testUnconfirmed(t *testing.T, database *pgtest.Database) {
	ack := call("POST /api/v1/ack", c.lease(t, "unconfirmed", "partition").ack("completed"))
	require.Contains(t, ack(t, c.first), `"success":true`)
	const marker = `{"op":"putIfAbsent","ns":"n","key":"once","value":1,"ttlSeconds":3600,"required":true}`
	const pushOnce = `{"operations":[{"type":"push","queue":"q","payload":1}],"kv":[` + marker + `]}`
	once := call("POST /api/v1/transaction", pushOnce)
	require.Contains(t, once(t, c.first), `"success":true`)
	create := sqs("CreateQueue", "created", "")
	require.Contains(t, create(t, c.first), "200 ")

	database.Revoke(t, "pg_logical_emit_message")

	for name, each := range map[string]struct {
		send request
		want string
	}{
		"ack":          {ack, "outcome_unknown"},
		"transaction":  {once, "db_error"},
		"HTTP":         {call("POST /api/v1/dlq/replay", `{"queue":"unconfirmed"}`), "outcome_unknown"},
		"Kafka topics": {deleteTopic("missing"), "REQUEST_TIMED_OUT"},
		"Kafka groups": {deleteGroup("missing"), "COORDINATOR_NOT_AVAILABLE"},
		"SQS":          {create, "ServiceUnavailable"},
	} {
		assert.Contains(t, each.send(t, c.second), each.want, name)
	}
}

// request sends one request to a broker and describes the response.
type request func(t *testing.T, m *testkit.Member) string

// repeat sends the request to one broker, and then to the other while the standby is cut off. The responses must
// contain the given texts.
func (c *cluster) repeat(t *testing.T, name string, send request, first, repeated string) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		require.Contains(t, send(t, c.first), first)
		require.Contains(t, c.whileCutOff(t, send), repeated)
	})
}

// cancelRollbackWait is an interruption. It cancels the wait for the standby that precedes a rollback.
func (c *cluster) cancelRollbackWait() {
	const cancel = `select pg_cancel_backend(pid) from pg_stat_activity
		where wait_event = 'SyncRep' and query = 'commit and chain'`
	for range testkit.Polls(5*time.Second, 10*time.Millisecond) { // giving up only makes the case easier
		tag, err := c.admin.Exec(context.Background(), cancel)
		if err != nil || tag.RowsAffected() > 0 {
			return
		}
	}
}

// whileCutOff sends the request to the second broker, and fails if that responds before the standby is back. Each
// interruption runs meanwhile, and extends the time.
func (c *cluster) whileCutOff(t *testing.T, send request, interruptions ...func()) string {
	t.Helper()
	var back atomic.Bool
	resumed := make(chan struct{})
	defer func() { <-resumed }()

	c.standby.Lag()
	time.AfterFunc(cutOffFor, func() {
		for _, interrupt := range interruptions {
			interrupt()
			testkit.Pace(cutOffFor)
		}
		back.Store(true)
		c.standby.Resume()
		close(resumed)
	})

	response := send(t, c.second)
	require.True(t, back.Load(), "the response did not wait for the standby: %s", response)
	return response
}

// call returns an HTTP request for a route such as "POST /api/v1/push". Its description is the status and the body.
func call(route, body string, header ...string) request {
	method, path, _ := strings.Cut(route, " ")
	return func(t *testing.T, m *testkit.Member) string {
		response := testkit.Call(t, method, m.URL+path, body, header...)
		return fmt.Sprintf("%d %s", response.Status, response.Body)
	}
}

// prepare sends an HTTP request that must succeed, and returns the body of the response.
func (c *cluster) prepare(t *testing.T, route, body string) string {
	t.Helper()
	status, response, _ := strings.Cut(call(route, body)(t, c.first), " ")
	require.Regexp(t, "^20.$", status, response)
	return response
}
