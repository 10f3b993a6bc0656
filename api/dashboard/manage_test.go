package dashboard_test

import (
	"encoding/json"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

var tagsAndSpaces = regexp.MustCompile(`(<[^>]*>|\s)+`)

// operator uses the dashboard's pages and forms without a browser.
type operator struct {
	*testing.T
	broker   *testkit.Member
	client   *client.Client
	database string
	// sharedURL is a broker that serves all tenants.
	sharedURL string
}

// read returns the text of a page.
func (o operator) read(page string) string {
	o.Helper()
	got := testkit.Call(o, http.MethodGet, o.broker.URL+"/ui/"+page, "", "Cache-Control", "no-cache")
	require.Equal(o, http.StatusOK, got.Status, got.Body)
	return html.UnescapeString(tagsAndSpaces.ReplaceAllString(got.Body, " "))
}

// submit posts pairs of field names and values, and returns the resulting page.
func (o operator) submit(status int, action string, pairs ...string) string {
	o.Helper()
	form := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], pair[1])
	}

	got := testkit.Call(o, http.MethodPost, o.broker.URL+"/ui/do?action="+action, form.Encode(),
		"Content-Type", "application/x-www-form-urlencoded")
	require.Equal(o, status, got.Status, got.Body)
	return got.Body
}

// asStranger returns an API response for another tenant.
func (o operator) asStranger(path string) string {
	o.Helper()
	return testkit.Call(o, http.MethodGet, o.sharedURL+"/api/v1/"+path, "", client.TenantHeader, uuid.NewString()).Body
}

// fill pushes three messages to each partition, and registers the group.
func (o operator) fill(queue, group string, mode client.DeliveryMode, partitions ...string) {
	o.Helper()
	for _, partition := range partitions {
		item := client.Item{Queue: queue, Partition: partition, Key: "k", Payload: []byte("1")}
		_, err := o.client.Push(o.Context(), []client.Item{item, item, item})
		require.NoError(o, err)
	}

	request := client.ConfigureGroupRequest{Queue: queue, Group: group, Mode: "all", Delivery: mode}
	_, err := o.client.ConfigureGroup(o.Context(), request)
	require.NoError(o, err)
}

func (o operator) pop(queue, group string) *client.PopAnswer {
	o.Helper()
	settings, err := o.client.GroupSettings(o.Context(), group, queue)
	require.NoError(o, err)

	request := client.PopRequest{Queue: queue, Group: group, Delivery: settings.Delivery, Batch: 1, Wait: true}
	got, err := o.client.Pop(o.Context(), request)
	require.NoError(o, err)
	require.Len(o, got.Messages, 1)
	return got
}

func (o operator) ack(group string, ack client.Ack) {
	o.Helper()
	_, err := o.client.Ack(o.Context(), group, ack)
	require.NoError(o, err)
}

// age makes a queue's messages an hour older.
func (o operator) age(queue string) {
	o.Helper()
	testkit.RunSQL(o, testkit.Connections(o.T, o.database, 1)[0], `
		update waggle.segment s set created_at = s.created_at - interval '1 hour'
		from waggle.partition p join waggle.queue q on q.id = p.queue_id where s.partition_id = p.id and q.name = $1`,
		queue)
}

func TestDashboardManagesQueuesAndGroups(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.StartKafkaCluster(t, database, 1, "WAGGLE_ENCRYPTION_KEY="+strings.Repeat("ab", 32))[0]

	// A broker cannot have both Kafka and the tenant header.
	shared := testkit.NewMember(t, "shared", database, "QUEEN_TENANCY_HEADER=true", "QUEEN_KV_TRUSTED_PROXY=true")
	shared.Launch(t)
	shared.AwaitListening(t)

	for name, test := range map[string]func(operator){
		"creates a queue once": createsAQueueOnce, "creates a schedule once": createsAScheduleOnce,
		"marks what is paused": marksWhatIsPaused, "counts dead letters": countsDeadLetters,
		"saves changed settings": savesChangedSettings, "deletes one group": deletesOneGroup,
		"seeks one partition": seeksOnePartition, "asks only a stuck group why": asksOnlyAStuckGroupWhy,
		"shows SQS counts": showsSQSCounts, "shows Kafka members": showsKafkaMembers,
		"shows one pending figure": showsOnePendingFigure, "searches dead letters": searchesDeadLetters,
		"excuses a job that snoozes": excusesAJobThatSnoozes, "explains a paused schedule": explainsAPausedSchedule,
	} {
		t.Run(name, func(t *testing.T) { test(operator{t, m, testkit.NewClient(t, m.URL), database, shared.URL}) })
	}
}

func createsAQueueOnce(o operator) {
	o.submit(400, "create-queue", "queue", "")
	require.Contains(o, o.submit(400, "create-queue", "queue", "made", "new.leaseTime", "x"), `value="made"`)
	require.Contains(o, o.submit(200, "create-queue", "queue", "made", "new.leaseTime", "77"), "<h1>made</h1>")
	o.broker.Log.Await(o, "leaseTime:77")

	refused := o.submit(409, "create-queue", "queue", "made", "new.leaseTime", "5")
	require.Regexp(o, `(?s)already exists, and was not changed.*value="5"`, refused)
	queue, err := o.client.Queue(o.Context(), "made")
	require.NoError(o, err)
	require.EqualValues(o, 77, queue.Options["leaseTime"])
}

func createsAScheduleOnce(o operator) {
	create := func(status int, cron, payload string) string {
		return o.submit(status, "create-schedule", "name", markup, "cron", cron, "queue", "ticks", "payload", payload)
	}
	require.Contains(o, create(400, "often", "[1]"), "[1]</textarea>")
	require.Contains(o, create(400, "@yearly", "{"), "not valid JSON")
	require.Contains(o, create(200, "@yearly", "12345678901234567890"), "The schedule was created")
	require.Contains(o, create(409, "@daily", "2"), "already exists, and was not changed")

	schedule, err := o.client.Schedule(o.Context(), markup)
	require.NoError(o, err)
	require.Equal(o, "@yearly 12345678901234567890", schedule.Cron+" "+string(schedule.Payload))
}

func explainsAPausedSchedule(o operator) {
	_, err := o.client.PutSchedule(o.Context(), client.Schedule{Name: "gone", Cron: "@daily", Queue: "q", Paused: true})
	require.NoError(o, err)
	conn := testkit.ConnectTo(o, o.database)
	testkit.RunSQL(o, conn, "update waggle.schedule set paused_reason = 'no_worker' where name = 'gone'")

	require.Contains(o, o.read("schedules"), "paused: no worker declares it")
	require.Contains(o, o.read("schedule?name=gone"), "no live worker declares it or runs its task")
}

func marksWhatIsPaused(o operator) {
	o.fill("halt-a", "first", client.PerPartition, "p")
	o.fill("halt-b", "second", client.PerKey, "p")
	require.NotContains(o, o.read("groups?search=halt"), "paused")

	o.submit(200, "pause&queue=halt-a")
	o.submit(200, "pause-group&queue=halt-b&group=second")
	require.Regexp(o, `halt-a paused .* halt-b `, o.read("queues?search=halt"))
	require.NotContains(o, o.read("queues?search=halt"), "halt-b paused")
	require.Contains(o, o.read("groups?search=halt"), "first halt-a paused partition Paused")
	require.Contains(o, o.read("groups?search=halt"), "second halt-b key Paused")
	require.Contains(o, o.read("messages?queue=halt-a"), "halt-a paused")
	require.Contains(o, o.read("group?queue=halt-a&group=first"), "State Paused")

	require.JSONEq(o, `{"queues":[],"groups":[]}`, o.asStranger("status/paused"))
}

func countsDeadLetters(o operator) {
	o.fill("letters-a", "g", client.PerPartition, "p")
	o.fill("letters-b", "g", client.PerPartition, "p")
	ack := o.pop("letters-b", "g").Messages[0].Ack()
	ack.Status = client.DeadLetter
	o.ack("g", ack)

	require.Regexp(o, `letters-b .* letters-a`, o.read("queues?search=letters&sort=Dead+letters"))
	page := testkit.Call(o, http.MethodGet, o.broker.URL+"/ui/queues?search=letters", "").Body
	require.Regexp(o, `dead-letters\?queue=letters-b"[^>]*>1<`, page)
	require.JSONEq(o, `{"queues":{}}`, o.asStranger("status/dead-letters"))

	// A paused group is marked once on the message's page, and before a replay that it would not receive.
	o.submit(200, "pause-group&queue=letters-b&group=g")
	message := fetchPage(o.T, o.broker, "message?partitionId="+ack.PartitionID+"&id="+ack.TransactionID)
	require.Equal(o, 1, strings.Count(message.text(), "paused"))
	require.Contains(o, o.read(message.link("Replay")), "letters-b g paused")
}

func savesChangedSettings(o operator) {
	const action = "group-settings&queue=edited&group=g"
	o.fill("edited", "g", client.PerPartition, "p")
	require.Contains(o, o.read("do?action="+action), "Consumers must change with the mode")
	concurrent := client.ConfigureGroupRequest{Queue: "edited", Group: "g", RatePerSecond: new(9.0)}
	_, err := o.client.ConfigureGroup(o.Context(), concurrent)
	require.NoError(o, err)

	form := []string{
		"old.delivery", "partition", "new.delivery", "key", "old.maxInFlight", "0", "new.maxInFlight", "4",
		"old.ratePerSecond", "0", "new.ratePerSecond", "0", "new.topics", "a.*\r\n\r\n b \r\n",
	}
	refused := o.submit(400, action, append(form, "new.filter", "@.key ==")...)
	require.Regexp(o, `(?s)<option selected>key.*value="4".*@\.key ==</textarea>`, refused)
	o.submit(200, action, append(form, "new.filter", "@.key")...)

	settings, err := o.client.GroupSettings(o.Context(), "g", "edited")
	require.NoError(o, err)
	saved, err := json.Marshal(settings)
	require.NoError(o, err)
	require.JSONEq(o, `{"delivery":"key","maxInFlight":4,"ratePerSecond":9,"paused":false,
		"topics":["a.*","b"],"filter":"@.key"}`, string(saved))

	o.submit(200, action, "old.topics", "a.*\r\nb", "new.topics", "", "old.filter", "@.key", "new.filter", "")
	settings, err = o.client.GroupSettings(o.Context(), "g", "edited")
	require.NoError(o, err)
	require.False(o, settings.Filters())
}

func deletesOneGroup(o operator) {
	o.fill("left", "doomed", client.PerKey, "p")
	o.fill("kept", "doomed", client.PerPartition, "p")

	o.submit(400, "delete-group&group=doomed")
	o.submit(200, "delete-group&group=doomed&queue=left")
	o.submit(404, "delete-group&group=doomed&queue=left")
	o.submit(404, "seek&group=doomed&queue=left", "to", "end")
	require.NotContains(o, o.read("group?group=doomed&queue=left"), "Seek")
	require.Contains(o, o.read("groups?search=doomed"), "doomed kept")
	require.NotContains(o, o.read("groups?search=doomed"), "doomed left")
}

func seeksOnePartition(o operator) {
	for _, mode := range []client.DeliveryMode{client.PerPartition, client.PerMessage} {
		group := "queue=moved-" + string(mode) + "&group=g"
		o.fill("moved-"+string(mode), "g", mode, "left", "right")
		o.submit(400, "seek&"+group, "to", "offset", "offset", "1")
		o.submit(404, "seek&"+group, "to", "end", "partition", "none")

		for _, step := range []struct{ to, value, backlog string }{
			{"offset", "2", "1"}, {"end", "", "0"}, {"beginning", "", "3"}, {"time", "2999-01-01T00:00", "0"},
		} {
			o.submit(200, "seek&partition=left&"+group, "to", step.to, step.to, step.value)
			page := o.read("group?" + group)
			require.Contains(o, page, " left "+step.backlog+" ", step.to)
			require.Contains(o, page, " right 3 ", step.to)
		}
	}
}

func asksOnlyAStuckGroupWhy(o operator) {
	for _, mode := range []client.DeliveryMode{client.PerPartition, client.PerKey, client.PerMessage} {
		queue := "why-" + string(mode)
		expect := func(state string) {
			o.Helper()
			page := o.read("group?group=g&queue=" + queue)
			state, blocked := strings.CutSuffix(state, ", blocked")
			require.Contains(o, page, "State "+state, mode)
			require.Equal(o, blocked, strings.Contains(page, "Deliveries are blocked"), page)
		}

		o.fill(queue, "g", mode, "p")
		expect("Keeping up")
		ack := o.pop(queue, "g").Messages[0].Ack()
		expect("Keeping up")
		o.age(queue)
		expect("Behind")

		target := o.broker.URL + "/api/v1/ack"
		postponed, err := json.Marshal(map[string]any{
			"transactionId": ack.TransactionID, "partitionId": ack.PartitionID, "leaseId": ack.LeaseID,
			"consumerGroup": "g", "status": "retry", "delayMs": 600_000,
		})
		require.NoError(o, err)
		require.Equal(o, http.StatusOK, testkit.Call(o, http.MethodPost, target, string(postponed)).Status)

		// The next pop reads on, and finds the other messages of the key.
		_, err = o.client.Pop(o.Context(), client.PopRequest{Queue: queue, Group: "g", Delivery: mode, Batch: 1})
		require.NoError(o, err)
		expect(map[client.DeliveryMode]string{
			client.PerPartition: "Behind, blocked",
			client.PerKey:       "Keeping up", // the others are behind the key of a message that is not due
			client.PerMessage:   "Behind",     // no message waits for the postponed one
		}[mode])

		o.submit(200, "seek&group=g&queue="+queue, "to", "end")
		expect("Idle")
	}
}

func showsSQSCounts(o operator) {
	o.fill("inbox", "sqs", client.PerMessage, "0")
	o.pop("inbox", "sqs")

	for _, page := range []string{"queue?queue=inbox", "group?queue=inbox&group=sqs"} {
		require.Contains(o, o.read(page), "SQS messages Visible In flight Delayed 2 1 0")
	}
	require.JSONEq(o, `{}`, o.asStranger("status/protocols?queue=inbox&group=sqs"))

	o.fill("plain", "g", client.PerMessage, "0")
	require.NotContains(o, o.read("queue?queue=plain"), "SQS messages")
}

func showsKafkaMembers(o operator) {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(o.broker.KafkaAddress()), kgo.ClientID("till-7"),
		kgo.ConsumerGroup("tills"), kgo.DisableAutoCommit())
	require.NoError(o, err)
	defer consumer.Close()

	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "sales", NumPartitions: 3, ReplicationFactor: -1}}
	_, err = create.RequestWith(o.Context(), consumer)
	require.NoError(o, err)
	for range 2 {
		record := &kgo.Record{Topic: "sales", Key: []byte("k"), Value: []byte("1")}
		require.NoError(o, consumer.ProduceSync(o.Context(), record).FirstErr())
	}

	consumer.AddConsumeTopics("sales")
	fetched := consumer.PollRecords(o.Context(), 1)
	require.NoError(o, fetched.Err())
	require.NoError(o, consumer.CommitRecords(o.Context(), fetched.Records()...))

	page := o.read("group?queue=sales&group=tills")
	require.Regexp(o, `State Keeping up Pending 1 .* Kafka state Stable Kafka protocol classic `, page)
	require.Regexp(o, `Kafka members: 1 .* till-7 \S+ 0–2 `, page)
	require.JSONEq(o, `{}`, o.asStranger("status/protocols?queue=sales&group=tills"))
}
