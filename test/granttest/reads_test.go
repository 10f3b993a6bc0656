package granttest

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// backgroundTables change without any request.
var backgroundTables = []string{
	"broker", "leader", "leader_seen", "job", "setting", "touched", "statistics_pass", "partition_stat", "queue_stat",
	"queue_metric", "broker_metric", "group_metric", "group_worker", "idle_run", "idle_period",
}

// kafkaReads has the fields of each request that lists or describes.
var kafkaReads = map[kmsg.Key]string{
	kmsg.ApiVersions:                ``,
	kmsg.Metadata:                   `"Version":12,"Topics":[{"Topic":"{q}"}]`,
	kmsg.DescribeCluster:            ``,
	kmsg.DescribeACLs:               ``,
	kmsg.DescribeConfigs:            `"Resources":[{"ResourceType":"TOPIC","ResourceName":"{q}"}]`,
	kmsg.ListPartitionReassignments: ``,
	kmsg.FindCoordinator:            `"CoordinatorKey":"g"`,
	kmsg.ListGroups:                 ``,
	kmsg.DescribeGroups:             `"Groups":["g","jobs","missing"]`,
	kmsg.OffsetFetch:                `"Version":7,"Group":"g","Topics":[{"Topic":"{q}","Partitions":[0,1]}]`,
	kmsg.ConsumerGroupDescribe:      `"Groups":["g","jobs","missing"]`,
	kmsg.DescribeLogDirs:            `"Topics":[{"Topic":"{q}","Partitions":[0,1]}]`,
	kmsg.DescribeProducers:          `"Topics":[{"Topic":"{q}","Partitions":[0,1]}]`,
	kmsg.DescribeTransactions:       `"TransactionalIDs":["missing"]`,
	kmsg.ListTransactions:           ``,
	kmsg.OffsetForLeaderEpoch:       `"Topics":[{"Topic":"{q}","Partitions":[{}]}]`,
	kmsg.ListOffsets: `"Version":7,"Topics":[{"Topic":"{q}","Partitions":[
		{"Timestamp":-1},{"Timestamp":-2},{"Timestamp":-3},{"Timestamp":1},{"Partition":1},{"Partition":99}]}]`,
}

// stateWatch compares the rows of all other tables between requests.
type stateWatch struct {
	t     *testing.T
	conn  *pgx.Conn
	query string
	rows  []string
}

func watchState(t *testing.T, database string) *stateWatch {
	w := &stateWatch{t: t, conn: testkit.ConnectTo(t, database)}
	const build = `select string_agg(format('select %L || t::text from %s t', relname, oid::regclass), ' union all ')
		from pg_class where relkind = 'r' and relname <> all ($1)
		and relnamespace = (select relnamespace from pg_class where oid = 'waggle.queue'::regclass)`
	require.NoError(t, w.conn.QueryRow(t.Context(), build, backgroundTables).Scan(&w.query))
	w.rows = w.read()
	require.NotEmpty(t, w.rows)
	return w
}

func (w *stateWatch) read() (rows []string) {
	require.NoError(w.t, w.conn.QueryRow(w.t.Context(), "select array("+w.query+" order by 1)").Scan(&rows))
	return rows
}

func (w *stateWatch) unchangedBy(request string) {
	w.t.Helper()
	rows := w.read()
	assert.Equal(w.t, w.rows, rows, "changed by %s", request)
	w.rows = rows
}

func TestListingAndDescribingChangeNothing(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.NewMember(t, "broker", database)
	m.EnableKafka(t)
	m.EnableSQS(t)
	m.Launch(t)
	m.AwaitListening(t)

	s := site{url: m.URL}
	s.succeeds(t, "", `POST configure {"queue":"orders","leaseTime":3600}`)
	values := s.newTeam(t, "orders")
	s.succeeds(t, "", `POST push {"items":[{"queue":"orders","partition":"0","payload":1}]}`)
	s.succeeds(t, "", `POST push {"items":[{"queue":"groupless","partition":"0","payload":1}]}`)
	requests := slices.Concat(httpReads(t, s), dashboardReads(t))
	kafka := kafkatest.Dial(t, m.KafkaAddress())
	state := watchState(t, database)

	for _, queue := range []string{"orders", "groupless", "missing"} {
		values["q"] = queue
		for _, request := range requests {
			got := s.call(t, "", values.fill(request))
			assert.NotContains(t, []int{http.StatusUnauthorized, http.StatusInternalServerError}, got.Status, request)
			state.unchangedBy(values.fill(request))
		}

		for _, action := range []string{
			"ListQueues", "GetQueueUrl", "GetQueueAttributes", "ListQueueTags", "ListDeadLetterSourceQueues",
		} {
			body := `{"QueueName":"{q}","QueueUrl":"` + m.SQSURL() + `/000000000000/{q}","AttributeNames":["All"]}`
			got := testkit.Call(t, http.MethodPost, m.SQSURL(), values.fill(body),
				"X-Amz-Target", "AmazonSQS."+action, "Content-Type", "application/x-amz-json-1.0")
			assert.True(t, got.Status == http.StatusOK || queue == "missing", got.Body)
			state.unchangedBy(action)
		}

		for key, fields := range kafkaReads {
			request := key.Request()
			require.NoError(t, json.Unmarshal([]byte("{"+values.fill(fields)+"}"), request))
			kafkatest.Do[kmsg.Response](kafka, request)
			state.unchangedBy(key.Name())
		}
	}
}

// httpReads returns a request for every GET route except pops, and the POST requests that only read.
func httpReads(t *testing.T, s site) []string {
	requests := slices.Concat(lists, slices.Collect(maps.Keys(sums)))
	for _, walk := range walks {
		requests = append(requests, walk.requests...)
	}

	var document struct{ Paths map[string]map[string]any }
	require.NoError(t, json.Unmarshal([]byte(s.succeeds(t, "", "GET openapi.json")), &document))
	for path, operations := range document.Paths {
		if operations["get"] != nil {
			requests = append(requests, "GET "+placeholder.ReplaceAllString(path, "{q}"))
		}
	}

	reads := regexp.MustCompile(`^GET |^POST (fetch|partitions/changed|configure/preview|resources/kv|\S+/state/get)`)
	pops := regexp.MustCompile(`( |v1/|ephemeral/)pop\b`)
	return slices.DeleteFunc(requests, func(r string) bool { return !reads.MatchString(r) || pops.MatchString(r) })
}

// dashboardReads returns a request for every page in the dashboard's table of routes.
func dashboardReads(t *testing.T) (requests []string) {
	source, err := os.ReadFile(testkit.Path(t, "api/dashboard/dashboard.go"))
	require.NoError(t, err)

	const query = "queue={q}&name={q}&namespace={q}&partition=p&partitionId={partition}&offset=0"
	for _, route := range regexp.MustCompile(`\{"([a-z-]*)", .*\(\*visit\)`).FindAllStringSubmatch(string(source), -1) {
		page := "GET /ui/" + route[1] + "?" + query
		requests = append(requests, page+"&group=g&key=k&id={letter}&action=delete-queue",
			page+"&group=jobs&key=theirs&id={message}&action=options", page+"&group=missing&action=group-settings")
	}
	require.Greater(t, len(requests), 60)
	return requests
}
