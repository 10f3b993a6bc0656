package kafka_test

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/longtest"
)

// fuzzTarget is a listener with all handlers, on a real database.
type fuzzTarget struct {
	address string
	// errors holds the log entries of level error, such as panics.
	errors *observer.ObservedLogs
	apis   []kmsg.ApiVersionsResponseApiKey
}

func newFuzzTarget(t testing.TB) *fuzzTarget {
	core, errors := observer.New(zap.ErrorLevel)
	plane := featuretest.New(t)
	plane.Env.Logger = zap.New(core)
	address := kafkatest.On(t, []*featuretest.Plane{plane}).Brokers[0].Address

	conn := kafkatest.Dial(t, address)
	topics := []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("a")}, {Topic: kmsg.StringPtr("b")}}
	kafkatest.Do[*kmsg.MetadataResponse](conn, &kmsg.MetadataRequest{Topics: topics})
	apis := kafkatest.Do[*kmsg.ApiVersionsResponse](conn, &kmsg.ApiVersionsRequest{}).ApiKeys
	return &fuzzTarget{address: address, errors: errors, apis: apis}
}

// send requires that the server closes the connection after the frame, without a panic, and that it sends at most one
// response, which a client can decode. It reports whether there was one.
func (f *fuzzTarget) send(t *testing.T, frame []byte) bool {
	conn, err := net.Dial("tcp", f.address)
	require.NoError(t, err)
	socket := conn.(*net.TCPConn)
	defer func() { _ = socket.Close() }()
	require.NoError(t, socket.SetDeadline(time.Now().Add(time.Minute)))

	// The server may close before it has read a bad request.
	_, _ = socket.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	_ = socket.CloseWrite()
	received, err := io.ReadAll(socket)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "request %x", frame)
	require.Empty(t, f.errors.TakeAll(), "request %x", frame)
	if len(received) == 0 {
		return false
	}

	require.EqualValues(t, len(received)-4, binary.BigEndian.Uint32(received), "request %x", frame)
	require.Equal(t, frame[4:8], received[4:8], "the correlation ID of request %x", frame)
	response := kmsg.ResponseForKey(int16(binary.BigEndian.Uint16(frame)))
	response.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
	body := received[8:]
	switch {
	case response.Key() == kmsg.ApiVersions.Int16() && response.GetVersion() > 3:
		response.SetVersion(0)
	case response.Key() != kmsg.ApiVersions.Int16() && response.IsFlexible():
		body = body[1:]
	}
	require.NoError(t, response.ReadFrom(body), "request %x", frame)
	return true
}

var (
	fuzzTexts = []string{
		"a", "a", "a", "b", "", "consumer", "range", "retention.ms", "cleanup.policy", "compact", "-1", "PLAIN",
		"nul\x00", "\xff", "..", "a/b", "uniform", ".*", "(", string(make([]byte, 300)),
	}
	fuzzNumbers = []int64{0, 0, 0, 1, 1, -1, -1, 2, -2, 4, 10_000, 1<<15 - 1, 1<<31 - 1, -1 << 31, 1<<63 - 1, -1 << 63}
)

// fuzzFill gives each field a value that is likely to be special.
func fuzzFill(random *rand.Rand, value reflect.Value) {
	switch kind := value.Kind(); {
	case !value.CanSet():
	case kind == reflect.Struct:
		for i := range value.NumField() {
			fuzzFill(random, value.Field(i))
		}
	case kind == reflect.Pointer && random.IntN(2) == 0:
		value.Set(reflect.New(value.Type().Elem()))
		fuzzFill(random, value.Elem())
	case kind == reflect.Slice && random.IntN(8) > 0:
		length := random.IntN(4)
		value.Set(reflect.MakeSlice(value.Type(), length, length))
		for i := range length {
			fuzzFill(random, value.Index(i))
		}
	case kind == reflect.String:
		value.SetString(fuzzTexts[random.IntN(len(fuzzTexts))])
	case kind == reflect.Bool:
		value.SetBool(random.IntN(2) == 0)
	case value.CanInt():
		value.SetInt(fuzzNumbers[random.IntN(len(fuzzNumbers))])
	}
}

// frames returns a well-formed request for each advertised version of each request type.
func (f *fuzzTarget) frames(random *rand.Rand) (frames [][]byte) {
	for _, api := range f.apis {
		for version := api.MinVersion; version <= api.MaxVersion; version++ {
			request := kmsg.RequestForKey(api.ApiKey)
			fuzzFill(random, reflect.ValueOf(request).Elem())
			request.SetVersion(version)
			frames = append(frames, connFrame(request)[4:])
		}
	}

	// Random fields seldom make a valid join.
	for version := range int16(2) {
		join := namedAssets("a").request(kmsg.ConsumerGroupHeartbeat)
		join.SetVersion(version)
		frames = append(frames, connFrame(join)[4:])
	}

	batch := unsequenced(`{"a":1}`, "text")
	batch.Topics[0].Topic = "a"
	return append(frames, connFrame(batch)[4:])
}

func fuzzRounds(t *testing.T, rounds int) {
	target := newFuzzTarget(t)
	random := rand.New(rand.NewPCG(35, uint64(rounds)))
	var sent, answered int
	for range rounds {
		for _, frame := range target.frames(random) {
			sent++
			if target.send(t, frame) {
				answered++
			}

			frame[random.IntN(len(frame))] = byte(random.Uint32())
			target.send(t, frame)
			target.send(t, frame[:random.IntN(len(frame))])
		}
	}
	require.Greater(t, answered, sent*3/4, "well-formed requests must reach their handlers")
}

func TestOddRequestsAreAnsweredOrClosed(t *testing.T) {
	t.Parallel()
	fuzzRounds(t, 2)
}

func TestManyOddRequestsAreAnsweredOrClosed(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	fuzzRounds(t, 40)
}

func FuzzRequests(f *testing.F) {
	target := newFuzzTarget(f)
	for _, frame := range target.frames(rand.New(rand.NewPCG(35, 0))) {
		f.Add(frame)
	}
	f.Fuzz(func(t *testing.T, frame []byte) { target.send(t, frame) })
}
