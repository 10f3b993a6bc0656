package clock

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable"
	"waggle/internal/testkit"
	"waggle/internal/testkit/faketime"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/pgtest"
)

const (
	// jump is the size of the steps, and duration that of every short wait.
	jump, duration = 8 * time.Hour, 2 * time.Second
	stepMetric     = "waggle_database_clock_step_seconds"
)

// site is a broker process with a database of its own.
type site struct {
	*testing.T
	broker *testkit.Member
	url    string
	conn   *pgx.Conn
	// pending holds the waits that have begun, by queue.
	pending map[string]wait
}

type wait struct {
	began time.Time
	ended func() bool
}

func newSite(t *testing.T, server *faketime.Server) *site {
	url := pgtest.New(t, pgtest.On(server.Server), pgtest.Finalized()).URL
	conn := testkit.ConnectTo(t, url)
	outbox, err := usertable.New(usertable.Outbox, "public.outbox", nil)
	require.NoError(t, err)
	testkit.RunSQL(t, conn, outbox.DDL())

	connectors := testkit.ConnectorsFile(t, "outboxes: {app: {table: public.outbox}}")
	broker := testkit.StartCluster(t, url, 1, "WAGGLE_RETENTION_INTERVAL=1s", connectors)[0]
	s := &site{T: t, broker: broker, url: url, conn: conn, pending: map[string]wait{}}
	s.awaitRetention()
	return s
}

func (s *site) call(method, path, format string, args ...any) string {
	s.Helper()
	response := testkit.Call(s, method, s.broker.URL+"/api/v1/"+path, fmt.Sprintf(format, args...))
	require.Less(s, response.Status, http.StatusMultipleChoices, "%s: %s", path, response.Body)
	return response.Body
}

func (s *site) push(queue, fields string) string {
	return s.call("POST", "push", `{"items":[{"queue":%q,"payload":1%s}]}`, queue, fields)
}

// prepare configures a queue and its group.
func (s *site) prepare(queue, options, settings string) {
	s.call("POST", "configure", `{"queue":%q,"options":{%s}}`, queue, options)
	s.call("PUT", "consumer-groups/g/queues/"+queue, `{"subscriptionMode":"all"%s}`, settings)
}

type message struct {
	TransactionID string `json:"transactionId"`
	PartitionID   string `json:"partitionId"`
	LeaseID       string `json:"leaseId"`
}

// pop returns nil if there is no message.
func (s *site) pop(queue, query string) *message {
	if strings.Contains(queue, "-message-") {
		query += "&delivery=message"
	}
	body := s.call("GET", "pop/queue/"+queue+"?consumerGroup=g&subscriptionMode=all&batch=1"+query, "")
	var popped struct{ Messages []*message }
	if body != "" {
		require.NoError(s, json.Unmarshal([]byte(body), &popped))
	}
	if len(popped.Messages) == 0 {
		return nil
	}
	return popped.Messages[0]
}

// lease pushes a message and leases it.
func (s *site) lease(queue string, length time.Duration) *message {
	s.push(queue, "")
	m := s.pop(queue, fmt.Sprintf("&wait=true&leaseSeconds=%d", int(length.Seconds())))
	require.NotNil(s, m, queue)
	return m
}

// expect notes that a wait begins now, and ends with the delivery of some messages.
func (s *site) expect(queue string, messages int) {
	s.pending[queue] = wait{began: time.Now(), ended: func() bool {
		if s.pop(queue, "&autoAck=true") != nil {
			messages--
		}
		return messages == 0
	}}
}

// beginDeliveryWaits begins every kind of wait of one delivery mode.
func (s *site) beginDeliveryWaits(prefix, mode string) {
	settings := fmt.Sprintf(`,"delivery":%q`, mode)
	begin := func(name, options string, messages int) string {
		queue := prefix + "-" + mode + "-" + name
		s.prepare(queue, options, settings)
		s.expect(queue, messages)
		return queue
	}

	s.lease(begin("lease", "", 1), duration)
	m := s.lease(begin("nack", "", 1), time.Minute)
	s.call("POST", "ack", `{"consumerGroup":"g","transactionId":%q,"partitionId":%q,"leaseId":%q,
		"status":"failed","delayMs":2000}`, m.TransactionID, m.PartitionID, m.LeaseID)
	s.push(begin("delay", `"delayedProcessing":2`, 1), "")
	s.push(begin("quiet", `"windowBuffer":2`, 1), "")

	settings += `,"ratePerSecond":0.5`
	limited := begin("rate", "", 1)
	s.push(limited, "")
	s.push(limited, "")
	require.NotNil(s, s.pop(limited, "&wait=true&autoAck=true"))
}

// beginSleep suspends a job of the app. The wait is over once the job is back and its sleep has completed.
func (s *site) beginSleep(app string) {
	queue := app + ".normal"
	s.call("POST", "tasks/declare", `{"app":%q}`, app)
	s.push(queue, `,"headers":{"waggle-task":"t"}`)

	// run is a worker's part. A job that was woken just before a step back finds its sleep unfinished.
	run := func(query string) (completed bool) {
		var popped struct{ Messages []*message }
		body := s.call("GET", "pop/queue/"+queue+"?consumerGroup=tasks&delivery=key"+query, "")
		if json.Unmarshal([]byte(body), &popped) != nil || len(popped.Messages) == 0 {
			return false
		}

		sleep := fmt.Sprintf(`"leaseId":%q,"partitionId":%q,"offset":0,"idempotencyKey":"k","name":"nap"`,
			popped.Messages[0].LeaseID, popped.Messages[0].PartitionID)
		if strings.Contains(s.call("POST", "tasks/steps", `{%s,"kind":"sleep","timeoutMs":2000}`, sleep), "completed") {
			return true
		}
		s.call("POST", "tasks/suspend", "{%s}", sleep)
		return false
	}

	s.pending[queue] = wait{began: time.Now(), ended: func() bool { return run("") }}
	require.False(s, run("&wait=true"))
}

// beginWaits begins every kind of wait.
func (s *site) beginWaits(prefix string) {
	s.expect(prefix+"-timer", 1)
	s.push(prefix+"-timer", `,"delayMs":2000`)

	lock := func() bool {
		body := s.call("POST", "kv", `[{"op":"putIfAbsent","ns":"locks","key":%q,"value":1,"ttlSeconds":2}]`, prefix)
		return strings.Contains(body, `"applied":true`)
	}
	s.pending[prefix+"-lock"] = wait{began: time.Now(), ended: lock}
	require.True(s, lock())

	s.prepare(prefix+"-dedup", `"dedupWindowSeconds":2`, "")
	repeat := func() bool { return strings.Contains(s.push(prefix+"-dedup", `,"transactionId":"same"`), `"queued"`) }
	s.pending[prefix+"-dedup"] = wait{began: time.Now(), ended: repeat}
	require.True(s, repeat())

	s.beginSleep(prefix)
	s.beginDeliveryWaits(prefix, "partition")
	s.beginDeliveryWaits(prefix, "message")
}

// expectTicks notes that the schedule must go on from now.
func (s *site) expectTicks() {
	for s.pop("ticks", "&autoAck=true") != nil {
		continue
	}
	s.expect("ticks", 4)
}

// awaitWaits checks that every wait ends, and none early.
func (s *site) awaitWaits() {
	s.Helper()
	for range testkit.Polls(testkit.Timeout, 250*time.Millisecond) {
		for name, w := range s.pending {
			if w.ended() {
				assert.GreaterOrEqual(s, time.Since(w.began), duration, "%s ended early", name)
				delete(s.pending, name)
			}
		}
		if len(s.pending) == 0 {
			return
		}
	}
	for name := range s.pending {
		assert.Fail(s, "still waiting", name)
	}
	clear(s.pending)
}

// awaitRetention waits for a whole run of the job by the server's present clock.
func (s *site) awaitRetention() {
	var now string
	require.NoError(s, s.conn.QueryRow(s.Context(), "select now()::text").Scan(&now))
	testkit.AwaitSQL(s, s.conn, fmt.Sprintf(`exists (select from waggle.job
		where name = 'retention' and last_start between '%s' and now() and last_success > last_start)`, now))
}

func (s *site) doctor() string {
	output := testkit.NewLog()
	process := testkit.StartProcess(s, nil, output, "doctor", "--url", s.broker.URL, "--database-url", s.url)
	process.ExitCode(s, testkit.Timeout)
	return output.String()
}

// freezeSession leaves a transaction of a dead broker open. The function tries to end its session.
func freezeSession(t *testing.T, server *faketime.Server) func() []cluster.StuckSession {
	url := pgtest.New(t, pgtest.On(server.Server)).URL
	db, err := pg.Open(t.Context(), pg.Config{URL: url})
	require.NoError(t, err)
	t.Cleanup(db.Close)

	startID := uuid.New()
	conn := testkit.ConnectTo(t, url+"&application_name=waggle%20frozen")
	testkit.RunSQL(t, conn, fmt.Sprintf(`insert into waggle.broker
		values ('%s', 'frozen', '', '', '', 10, 22, 4, 1, 2, false, now(), now() - interval '1 day')`, startID))
	testkit.RunSQL(t, conn, "begin")

	return func() []cluster.StuckSession {
		ended, err := cluster.EndStuckSessions(t.Context(), db, []uuid.UUID{startID}, time.Hour)
		require.NoError(t, err)
		return ended
	}
}

func TestWaitsEndOnTimeAfterStepsOfARealClock(t *testing.T) {
	server := faketime.NewServer(t)
	running, restarted := newSite(t, server), newSite(t, server)
	sites := []*site{running, restarted}
	for _, s := range sites {
		s.call("PUT", "schedules/tick", `{"cron":"@every 1s","queue":"ticks","payload":1}`)
		s.prepare("kept", `"retentionEnabled":true,"retentionSeconds":3600`, "")
		s.push("kept", "")
		s.lease("old-lease", jump+time.Minute)
	}

	t.Log("the clock is ahead for a moment")
	server.SetClock(t, jump)
	for _, s := range sites {
		s.awaitRetention()
		s.lease("long-lease", time.Hour)
		s.push("named", fmt.Sprintf(`,"deliverAt":%q`, time.Now().Add(jump+5*time.Minute).Format(time.RFC3339)))
	}
	endFrozen := freezeSession(t, server)
	assert.Empty(t, endFrozen())
	running.beginWaits("ahead")
	restarted.beginWaits("ahead")
	restarted.broker.Kill()
	restarted.expect("relayed", 1)
	testkit.RunSQL(t, restarted.conn, "insert into public.outbox (topic, payload) values ('relayed', '1')")
	server.SetClock(t, 0)
	restarted.broker.Restart(t)
	assert.Len(t, endFrozen(), 1, "the session of a frozen broker keeps its locks")

	for _, s := range sites {
		s.expect("ahead-partition-delay", 2) // a later message inherits the first one's append time
		s.push("ahead-partition-delay", "")
		s.expectTicks()
		s.awaitWaits()
		s.awaitRetention()

		assert.NotNil(t, s.pop("kept", ""), "retention deleted a message 8 hours early")
		for _, queue := range []string{"old-lease", "long-lease", "named"} {
			assert.Nil(t, s.pop(queue, ""), queue)
		}
		assert.InDelta(t, -jump.Seconds(), s.broker.Metric(t, stepMetric), 300)
	}
	assert.Regexp(t, `clock stepped back by (7h5|8h)`, restarted.doctor())
	restarted.broker.Kill()

	t.Log("the clock steps back and stays")
	running.beginWaits("back")
	server.SetClock(t, -jump)
	running.expectTicks()
	running.awaitWaits()
	assert.Nil(t, running.pop("long-lease", ""))

	t.Log("the clock steps forward and stays")
	server.SetClock(t, 3*jump)
	running.awaitRetention()
	running.expectTicks()
	// The step may end the leader's session. Ticks that fall due until it leads again then arrive together.
	running.pending["ticks"] = wait{ended: running.pending["ticks"].ended}
	running.awaitWaits()
	assert.NotNil(t, running.pop("named", "&wait=true"))
	testkit.AwaitSQL(t, running.conn, "not exists (select from waggle.log_start)")

	testkit.RunSQL(t, running.conn, `update waggle.setting
		set value = value || jsonb_build_object('at', now() - interval '1 hour') where name = 'clock:step'`)
	testkit.AwaitSQL(t, running.conn, "exists (select from waggle.log_start)")
}
