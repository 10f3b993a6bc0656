package kafka_test

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

// outageErrors has each request's response while the database is unavailable, or nil if it needs no database. The
// comments say how the Java clients 3.8, 3.9 and 4.2 treat it, by the class that does so.
var outageErrors = map[kmsg.Key]*kerr.Error{
	kmsg.ApiVersions:                nil,
	kmsg.DescribeCluster:            nil,
	kmsg.FindCoordinator:            nil,
	kmsg.ListPartitionReassignments: nil,
	kmsg.DescribeACLs:               kerr.SecurityDisabled,

	// TopicMetadataFetcher and PartitionLeaderStrategy retry. Admin.describeTopics throws a RetriableException.
	kmsg.Metadata: kerr.LeaderNotAvailable,

	// All retry. FetchCollector throws after most other retriable errors, and DescribeProducersHandler after any.
	kmsg.Produce:              kerr.NotLeaderForPartition,
	kmsg.Fetch:                kerr.NotLeaderForPartition,
	kmsg.ListOffsets:          kerr.NotLeaderForPartition,
	kmsg.OffsetForLeaderEpoch: kerr.NotLeaderForPartition,
	kmsg.DeleteRecords:        kerr.NotLeaderForPartition,
	kmsg.DescribeProducers:    kerr.NotLeaderForPartition,

	// All retry. For SyncGroup and Heartbeat, AbstractCoordinator does not expect COORDINATOR_LOAD_IN_PROGRESS.
	kmsg.JoinGroup:      kerr.CoordinatorNotAvailable,
	kmsg.SyncGroup:      kerr.CoordinatorNotAvailable,
	kmsg.Heartbeat:      kerr.CoordinatorNotAvailable,
	kmsg.LeaveGroup:     kerr.CoordinatorNotAvailable,
	kmsg.OffsetCommit:   kerr.CoordinatorNotAvailable,
	kmsg.OffsetDelete:   kerr.CoordinatorNotAvailable,
	kmsg.DescribeGroups: kerr.CoordinatorNotAvailable,
	kmsg.ListGroups:     kerr.CoordinatorNotAvailable,
	kmsg.DeleteGroups:   kerr.CoordinatorNotAvailable,

	// Clients find the coordinator again, and retry.
	kmsg.ConsumerGroupHeartbeat: kerr.CoordinatorNotAvailable,
	kmsg.ConsumerGroupDescribe:  kerr.CoordinatorNotAvailable,

	// This is Kafka's error for a directory that is offline.
	kmsg.DescribeLogDirs: kerr.KafkaStorageError,

	// All retry. The ConsumerCoordinator of 3.8 would throw COORDINATOR_NOT_AVAILABLE out of poll().
	kmsg.OffsetFetch: kerr.CoordinatorLoadInProgress,

	// TransactionManager and FenceProducersHandler retry.
	kmsg.InitProducerID:     kerr.CoordinatorNotAvailable,
	kmsg.AddPartitionsToTxn: kerr.CoordinatorNotAvailable,
	kmsg.AddOffsetsToTxn:    kerr.CoordinatorNotAvailable,
	kmsg.TxnOffsetCommit:    kerr.CoordinatorNotAvailable,
	kmsg.EndTxn:             kerr.CoordinatorNotAvailable,

	// Both retry. ListTransactionsHandler retries nothing else.
	kmsg.DescribeTransactions: kerr.CoordinatorLoadInProgress,
	kmsg.ListTransactions:     kerr.CoordinatorLoadInProgress,

	// KafkaAdminClient throws a TimeoutException, which is retriable and leaves the outcome open. It would retry some
	// of these after NOT_CONTROLLER, but could then report its own change as a conflict.
	kmsg.CreateTopics:              kerr.RequestTimedOut,
	kmsg.DeleteTopics:              kerr.RequestTimedOut,
	kmsg.CreatePartitions:          kerr.RequestTimedOut,
	kmsg.DescribeConfigs:           kerr.RequestTimedOut,
	kmsg.AlterConfigs:              kerr.RequestTimedOut,
	kmsg.IncrementalAlterConfigs:   kerr.RequestTimedOut,
	kmsg.AlterPartitionAssignments: kerr.RequestTimedOut,
}

// outageFields has the fields for which fillRequest's usual value would be refused without the database.
var outageFields = map[string]any{
	"Records":                  kafkatest.Encode(kafkatest.Batch(kmsg.Record{})),
	"Acks":                     -1,
	"NumPartitions":            1,
	"ReplicationFactor":        1,
	"ResourceType":             kmsg.ConfigResourceTypeTopic,
	"SessionTimeoutMillis":     60_000,
	"TransactionTimeoutMillis": 60_000,
	"MemberEpoch":              1,
	"ServerAssignor":           nil,
	"Configs":                  nil,
	"ReplicaAssignment":        nil,
	"TypesFilter":              nil,
	"StateFilters":             nil,
}

// fillRequest gives every array one element, and sets every text to "t".
func fillRequest(value reflect.Value) {
	switch value.Kind() {
	case reflect.String:
		value.SetString("t")
	case reflect.Pointer:
		value.Set(reflect.New(value.Type().Elem()))
		fillRequest(value.Elem())
	case reflect.Slice:
		value.Set(reflect.MakeSlice(value.Type(), 1, 1))
		fillRequest(value.Index(0))
	case reflect.Struct:
		if defaulted, ok := value.Addr().Interface().(interface{ Default() }); ok {
			defaulted.Default()
		}
		for i := range value.NumField() {
			special, isSpecial := outageFields[value.Type().Field(i).Name]
			if !isSpecial {
				fillRequest(value.Field(i))
			} else if special != nil {
				value.Field(i).Set(reflect.ValueOf(special).Convert(value.Field(i).Type()))
			}
		}
	}
}

// outermostError returns the first error in a response, or nil.
func outermostError(value reflect.Value) *kerr.Error {
	if value.Kind() == reflect.Slice && value.Len() > 0 {
		return outermostError(value.Index(0))
	}
	if value.Kind() != reflect.Struct {
		return nil
	}

	if code := value.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
		return kerr.TypedErrorForCode(int16(code.Int()))
	}
	for i := range value.NumField() {
		if found := outermostError(value.Field(i)); found != nil {
			return found
		}
	}
	return nil
}

func TestEveryRequestHasAnOutageErrorThatJavaClientsHandle(t *testing.T) {
	t.Parallel()
	proxy := pgtest.NewProxy(t, pgtest.New(t, pgtest.Finalized()).URL)
	p := producersOn(t, kafkatest.On(t, []*featuretest.Plane{featuretest.Open(t, proxy.URL(), nil)}))
	p.expect("0", p.conns[0], unsequenced("a"))
	proxy.Close()

	sent := map[kmsg.Request]*kafkatest.Conn{}
	for _, api := range kafkatest.Do[*kmsg.ApiVersionsResponse](p.conns[0], &kmsg.ApiVersionsRequest{}).ApiKeys {
		key := kmsg.Key(api.ApiKey)
		if key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate {
			continue
		}
		require.Contains(t, outageErrors, key, "check how the Java clients handle errors of %s", key.Name())

		for _, version := range []int16{api.MinVersion, api.MaxVersion} {
			request := key.Request()
			fillRequest(reflect.ValueOf(request).Elem())
			request.SetVersion(version)
			sent[request] = kafkatest.Dial(t, p.cluster.Brokers[0].Address)
			sent[request].Send(request)
		}
	}

	for request, conn := range sent {
		key := kmsg.Key(request.Key())
		got := outermostError(reflect.ValueOf(conn.Receive(request)).Elem())
		assert.Equal(t, outageErrors[key], got, "%s version %d", key.Name(), request.GetVersion())
	}
}
