package difftest

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
)

const timeoutMillis = 60_000

// transient errors say that Kafka is still starting a coordinator or finishing a transaction.
var transient = []*kerr.Error{
	kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.ConcurrentTransactions,
}

// session runs the scenarios against one broker.
type session struct {
	*testing.T
	conn   *kafkatest.Conn
	random *rand.Rand
	// past is the time in Unix milliseconds to which record timestamps are added.
	past int64

	step       string
	transcript []answer
	barriers   int
	// firstEpochs has the epoch of the first member of each group in the consumer protocol.
	firstEpochs map[string]int32
}

// at names the requests that follow.
func (s *session) at(format string, args ...any) *session {
	s.step = fmt.Sprintf(format, args...)
	return s
}

// do sends a request until it has no transient error, and records the response.
func (s *session) do(request kmsg.Request) kmsg.Response {
	var response kmsg.Response
	s.await(func() bool {
		response = kafkatest.Do[kmsg.Response](s.conn, request)
		return !newAnswer(s.step, response).has(transient...)
	})
	s.record(response)

	if request.Key() == kmsg.Produce.Int16() && s.last().has(kerr.UnknownTopicOrPartition, kerr.CorruptMessage) {
		s.reconnect()
	}
	return response
}

// reconnect records whether the broker has kept the connection open, and replaces it.
func (s *session) reconnect() {
	require.NoError(s, s.conn.SetDeadline(time.Now().Add(testkit.Timeout)))
	_, err := s.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.ApiVersionsRequest{}, 1))
	if err == nil {
		_, err = s.conn.Read(make([]byte, 1))
	}
	s.last().fields["StaysOpen"] = fmt.Sprint(err == nil)

	_ = s.conn.Close()
	s.conn = kafkatest.Dial(s, s.conn.RemoteAddr().String())
}

func (s *session) record(response kmsg.Response) {
	s.transcript = append(s.transcript, newAnswer(s.step, response))
}

func (s *session) last() answer { return s.transcript[len(s.transcript)-1] }

// await polls a condition, and leaves its requests out of the transcript.
func (s *session) await(done func() bool) {
	length := len(s.transcript)
	testkit.Eventually(s, s.step, func() bool {
		if done() {
			return true
		}
		testkit.BackOff(s.Context())
		return false
	})
	s.transcript = s.transcript[:length]
}

// change is do for a request to Kafka's controller, which responds before the broker has applied the change. Changes
// are applied in order, so it waits for a later one: the creation of a topic.
func (s *session) change(request kmsg.Request) kmsg.Response {
	response := s.do(request)

	s.barriers++
	name := fmt.Sprint("barrier-", s.barriers)
	kafkatest.Do[kmsg.Response](s.conn, creation(name, 1))
	s.await(func() bool { return s.listOffset(partition{name, 0}, latest).ErrorCode == 0 })
	return response
}
