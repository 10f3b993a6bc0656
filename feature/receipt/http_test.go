package receipt_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/discoverywire"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const (
	kvPath          = "/api/v1/kv"
	transactionPath = "/api/v1/transaction"

	increment = `[{"op":"incr","ns":"n","key":"k","delta":1,"forever":true}]`
	read      = `[{"op":"get","ns":"n","key":"k"}]`
	create    = `[{"op":"put","ns":"n","key":"k","value":1,"expect":0,"required":true,"forever":true}]`

	tokenSecret = "a secret of at least thirty-two bytes"
)

// caller sends requests to a broker as one subject of one tenant.
type caller struct {
	*testing.T
	url    string
	header []string
}

type response struct {
	status        int
	body, outcome string
}

// as returns a caller with a token.
func as(t *testing.T, m *testkit.Member, tenant uuid.UUID, claims jwt.MapClaims) caller {
	t.Helper()
	claims["tenant"], claims["exp"] = tenant.String(), time.Now().Add(time.Hour).Unix()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(tokenSecret))
	require.NoError(t, err)
	return caller{t, m.URL, []string{"Authorization", "Bearer " + token}}
}

func (c caller) send(method, path, body string, ids ...string) response {
	c.Helper()
	request, err := http.NewRequestWithContext(c.Context(), method, c.url+path, strings.NewReader(body))
	require.NoError(c, err)
	for i := 0; i < len(c.header); i += 2 {
		request.Header.Set(c.header[i], c.header[i+1])
	}
	for _, id := range ids {
		request.Header.Add(discoverywire.RequestIDHeader, id)
	}

	got, err := testkit.HTTPClient.Do(request)
	require.NoError(c, err)
	defer func() { _ = got.Body.Close() }()
	content, err := io.ReadAll(got.Body)
	require.NoError(c, err)
	return response{got.StatusCode, string(content), got.Header.Get(discoverywire.OutcomeHeader)}
}

// post returns the body of a response with status 200.
func (c caller) post(path, body string, ids ...string) string {
	c.Helper()
	got := c.send(http.MethodPost, path, body, ids...)
	require.Equal(c, http.StatusOK, got.status, got.body)
	return got.body
}

func (c caller) ask(ids ...string) response {
	c.Helper()
	return c.send(http.MethodPost, discoverywire.OutcomePath, "", ids...)
}

func (c caller) requireApplied(id, body string) {
	c.Helper()
	require.Equal(c, response{http.StatusOK, body, discoverywire.Applied}, c.ask(id))
}

func (c caller) requireNotApplied(id string) {
	c.Helper()
	require.Equal(c, response{http.StatusNoContent, "", discoverywire.NotApplied}, c.ask(id))
}

func (c caller) requireUsed(path, body, id string) {
	c.Helper()
	got := c.send(http.MethodPost, path, body, id)
	require.Equal(c, http.StatusInternalServerError, got.status, got.body)
	require.Contains(c, got.body, `"reason":"outcome_unknown"`)
}

// commit runs a transaction, and checks that its receipt is its response.
func (c caller) commit(body string) string {
	c.Helper()
	id := rand.Text()
	got := c.post(transactionPath, body, id)
	require.Contains(c, got, `"success":true,"results"`)
	c.requireApplied(id, got)
	return got
}

// popAck pops one message of the queue q, and returns an operation that acknowledges it.
func (c caller) popAck(delivery, status string) string {
	c.Helper()
	got := c.send(http.MethodGet, "/api/v1/pop/queue/q?batch=1&wait=true&consumerGroup=g&delivery="+delivery, "")
	var popped struct {
		Messages []struct{ TransactionID, PartitionID, LeaseID string }
	}
	require.NoError(c, json.Unmarshal([]byte(got.body), &popped), got.body)

	m := popped.Messages[0]
	return fmt.Sprintf(
		`{"type":"ack","consumerGroup":"g","status":%q,"transactionId":%q,"partitionId":%q,"leaseId":%q}`,
		status, m.TransactionID, m.PartitionID, m.LeaseID)
}

func countRows(t *testing.T, conn *pgx.Conn, condition string) (rows int) {
	t.Helper()
	statement := "select count(*) from waggle.kv where namespace = 'request IDs' and " + condition
	require.NoError(t, conn.QueryRow(t.Context(), statement).Scan(&rows))
	return rows
}

func TestOutcomes(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	brokers := testkit.StartCluster(t, database, 2, "WAGGLE_JWT_ENABLED=true", "WAGGLE_JWT_SECRET="+tokenSecret,
		"WAGGLE_JWT_TENANT_CLAIM=tenant", "WAGGLE_JWT_GRANTS_CLAIM=grants")
	conn := testkit.ConnectTo(t, database)

	writer := func() jwt.MapClaims { return jwt.MapClaims{"sub": "ann", "role": "read-write"} }
	run := func(name string, test func(c caller, tenant uuid.UUID)) {
		t.Run(name, func(t *testing.T) {
			tenant := uuid.New()
			test(as(t, brokers[0], tenant, writer()), tenant)
		})
	}

	run("any broker returns the response of a write, as often as it is asked", func(c caller, tenant uuid.UUID) {
		id := rand.Text()
		body := c.post(kvPath, increment, id)
		as(c.T, brokers[1], tenant, writer()).requireApplied(id, body)
		c.requireApplied(id, body)
	})

	run("a write that scans has a receipt too", func(c caller, _ uuid.UUID) {
		const scanning = `[{"op":"put","ns":"n","key":"k","value":1,"forever":true},
			{"op":"getPrefix","ns":"n","prefix":"k"}]`
		id := rand.Text()
		body := c.post(kvPath, scanning, id)
		c.requireUsed(kvPath, scanning, id)
		c.requireApplied(id, body)
	})

	for path, body := range map[string]string{kvPath: "%s", transactionPath: `{"operations":[],"kv":%s}`} {
		run("a second request applies nothing at "+path, func(c caller, _ uuid.UUID) {
			id := rand.Text()
			first := c.post(path, fmt.Sprintf(body, increment), id)
			c.requireUsed(path, fmt.Sprintf(body, increment), id)
			c.requireApplied(id, first)
			require.Contains(c, c.post(kvPath, read), `"value":1,`)
		})

		run("a late request applies nothing at "+path, func(c caller, _ uuid.UUID) {
			id := rand.Text()
			c.requireNotApplied(id)
			c.requireUsed(path, fmt.Sprintf(body, increment), id)
			c.requireNotApplied(id)
			require.Contains(c, c.post(kvPath, read), `"found":false`)
		})

		run("a second request does not report that the first has failed its condition at "+path,
			func(c caller, _ uuid.UUID) {
				id := rand.Text()
				c.post(path, fmt.Sprintf(body, create), id)
				c.requireUsed(path, fmt.Sprintf(body, create), id)
			})

		run("reads, refusals and writes without an ID store nothing at "+path, func(c caller, _ uuid.UUID) {
			before := countRows(c.T, conn, "true")
			c.post(path, fmt.Sprintf(body, create))
			c.post(path, fmt.Sprintf(body, read), rand.Text())
			require.Contains(c, c.post(path, fmt.Sprintf(body, create), rand.Text()), "kv_precondition")
			require.Equal(c, before, countRows(c.T, conn, "true"))
		})

		run("a malformed ID is refused at "+path, func(c caller, _ uuid.UUID) {
			for _, ids := range [][]string{{""}, {"short"}, {"sixteen letters!"}, {rand.Text(), rand.Text()}} {
				for _, got := range []response{
					c.send(http.MethodPost, path, fmt.Sprintf(body, increment), ids...), c.ask(ids...), c.ask(),
				} {
					require.Equal(c, http.StatusBadRequest, got.status, got.body)
					require.Contains(c, got.body, "Waggle-Request-Id must be sent once, with 16 to 64")
				}
			}
			require.Contains(c, c.post(kvPath, read), `"found":false`)
		})
	}

	run("a transaction's receipt has the IDs of its pushes, delayed pushes and timers", func(c caller, _ uuid.UUID) {
		body := c.commit(`{"operations":[{"type":"push","items":[
			{"queue":"q","payload":1},
			{"queue":"q","payload":2,"transactionId":"late","delayMs":3600000},
			{"queue":"q","payload":3,"transactionId":"twice"},
			{"queue":"q","payload":4,"transactionId":"twice"},
			{"queue":"other","partition":"p","payload":5}]}],
			"kv":` + increment + `,
			"timers":[{"op":"schedule","queue":"q","timerKey":"t","delayMs":3600000,"payload":"MQ==","txn":"t"}]}`)
		require.Contains(c, body, `"duplicate":true`)
		require.NotContains(c, body, uuid.Nil.String())

		var committed struct {
			Results []struct{ TimerKey, MessageID string }
		}
		require.NoError(c, json.Unmarshal([]byte(body), &committed))
		delayed := committed.Results[1]
		postponed := c.commit(`{"operations":[],"timers":[{"op":"schedule","queue":"q","timerKey":"` +
			delayed.TimerKey + `","delayMs":7200000,"payload":"Mg==","txn":"late"}]}`)
		require.Contains(c, postponed, delayed.MessageID, "a postponed push keeps its ID")
	})

	for _, delivery := range []string{"partition", "message"} {
		run("a transaction's receipt has its acks with "+delivery+" delivery", func(c caller, _ uuid.UUID) {
			c.post("/api/v1/configure", `{"queue":"q","options":{"deadLetterQueue":true}}`)
			c.commit(`{"operations":[{"type":"push","items":[{"queue":"q","payload":1},{"queue":"q","payload":2}]}]}`)
			require.Contains(c, c.commit(`{"operations":[`+c.popAck(delivery, "dlq")+`]}`), `"dlq":true`)

			id, body := rand.Text(), `{"operations":[`+c.popAck(delivery, "completed")+`]}`
			first := c.post(transactionPath, body, id)
			c.requireUsed(transactionPath, body, id)
			c.requireApplied(id, first)
		})
	}

	run("another tenant or subject neither reads nor blocks an ID", func(c caller, tenant uuid.UUID) {
		id := rand.Text()
		others := []caller{
			as(c.T, brokers[0], uuid.New(), writer()),
			as(c.T, brokers[0], tenant, jwt.MapClaims{"sub": "bob", "role": "admin"}),
		}
		for _, other := range others {
			other.requireNotApplied(id)
		}
		body := c.post(kvPath, increment, id)
		for _, other := range others {
			other.requireNotApplied(id)
		}
		c.requireApplied(id, body)
	})

	run("only a credential that may write asks", func(c caller, tenant uuid.UUID) {
		for _, row := range []struct {
			role, grants string
			status       int
		}{
			{"", "kv:n", http.StatusNoContent},
			{"", "produce:q", http.StatusNoContent},
			{"", "consume:q", http.StatusNoContent},
			{"", "manage:q", http.StatusNoContent},
			{"", "inspect:q", http.StatusForbidden},
			{"read-only", "", http.StatusForbidden},
			{"read-only", "inspect:q", http.StatusForbidden},
			{"write-only", "", http.StatusForbidden},
		} {
			asker := as(c.T, brokers[0], tenant, jwt.MapClaims{"sub": "ann", "role": row.role, "grants": row.grants})
			require.Equal(c, row.status, asker.ask(rand.Text()).status, row)
		}
	})

	run("the database has neither the ID nor the response", func(c caller, _ uuid.UUID) {
		id := rand.Text()
		c.post(kvPath, increment, id)
		require.Zero(c, countRows(c.T, conn, "(position('results' in value) > 0 or key like '%"+id+"%')"))

		namespaces := c.send(http.MethodGet, "/api/v1/resources/kv/namespaces", "")
		require.JSONEq(c, `{"namespaces":[{"namespace":"n","keys":1}]}`, namespaces.body)
	})

	run("a broker before 0.8.0 makes a missing receipt unknown", func(c caller, _ uuid.UUID) {
		testkit.RunSQL(c.T, conn, `insert into waggle.broker (start_id, name, version, http, mesh, system_needs,
			system_knows, record_knows, frame_min, frame_max, seen_at)
			values (gen_random_uuid(), 'old', '0.7.0', '', '', 10, 32, 5, 1, 2, now() - interval '5 minutes')`)
		applied, missing := rand.Text(), rand.Text()
		c.requireApplied(applied, c.post(kvPath, increment, applied))

		for _, leftAt := range []string{"null", "now() - interval '9 minutes'"} {
			testkit.RunSQL(c.T, conn, "update waggle.broker set left_at = "+leftAt+" where name = 'old'")
			got := c.ask(missing)
			require.Equal(c, http.StatusConflict, got.status)
			require.Contains(c, got.body, `"code":"outcome_unknown"`)
			require.Empty(c, got.outcome)
		}

		testkit.RunSQL(c.T, conn, "update waggle.broker set left_at = now() - interval '11 minutes' where name = 'old'")
		c.requireNotApplied(missing)
	})

	for _, m := range brokers {
		require.NotContains(t, m.Log.String(), "WG0425")
		require.NotContains(t, m.Log.String(), "WG0508")
	}
}

func TestTransactionsHaveOutcomesWithoutTheStore(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartCluster(t, database, 1, "WAGGLE_FEATURE_TENANTS="+uuid.NewString())[0]
	c := caller{T: t, url: m.URL}

	c.post("/api/v1/system/kv-timers", `{"kv":false}`)
	require.Equal(t, http.StatusServiceUnavailable, c.send(http.MethodPost, kvPath, read).status)
	c.commit(`{"operations":[{"type":"push","queue":"q","payload":1}]}`)
	c.requireNotApplied(rand.Text())
}
