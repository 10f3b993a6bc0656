package client

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	acceptedAck = `{"results":[{"success":true}],"pop":`
	failedPop   = acceptedAck + `null,"popError":{"status":500,"error":"pop failed","reason":"contention"}}`
)

// ackAndPopAt sends a pop that prefers the first broker, with one ack whose lease came from the last.
func ackAndPopAt(t *testing.T, r PopRequest, brokers ...*fake) ([]AckResult, *PopAnswer, error) {
	t.Helper()
	config := Config{Rounds: 1}
	for _, b := range brokers {
		config.URLs = append(config.URLs, b.URL)
	}

	c := newClient(t, config)
	for firstChoice(c, popCall(r).key) != brokers[0].URL {
		r.Queue += "q"
	}

	acks := []Ack{{TransactionID: "t", Status: Completed, base: brokers[len(brokers)-1].URL}}
	return c.AckAndPop(t.Context(), "g", acks, r)
}

func TestAckAndPopIsOneRequestToTheBrokerOfTheQueue(t *testing.T) {
	t.Parallel()
	a, b := newFake(t, 200, acceptedAck+keyLease+`}`), newFake(t, 200, acceptedAck+`null,"later":[]}`)
	request := PopRequest{Queue: "q", Delivery: PerKey}

	results, got, err := ackAndPopAt(t, request, a, b)
	require.NoError(t, err)
	require.Equal(t, []AckResult{{Success: true}}, results)
	require.Equal(t, Ack{
		TransactionID: "a2", PartitionID: "a", Status: Completed, Offset: new(int64(7)), base: a.URL,
	}, got.Completed()[1])

	results, got, err = ackAndPopAt(t, request, b, a)
	require.NoError(t, err)
	require.Len(t, results, 1)
	require.Nil(t, got)
	require.Len(t, a.got(), 1)
	require.Len(t, b.got(), 1)
}

func TestAckAndPopReportsTheAcksOfABrokerThatIgnoresThePop(t *testing.T) {
	t.Parallel()
	old := newOlderBroker(t)

	results, got, err := ackAndPopAt(t, PopRequest{Queue: "q", Group: "g"}, old)
	require.ErrorIs(t, err, ErrUnsupported)
	require.ErrorContains(t, err, "upgrade all brokers to 0.6.0")
	require.Len(t, results, 1)
	require.Nil(t, got)
	require.Len(t, old.got(), 1)
}

func TestASeparatePopDoesNotDelayTheReportOfAFailedAck(t *testing.T) {
	t.Parallel()
	b := newFakeFunc(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		_, _ = io.WriteString(w, `{"results":[{"success":false,"reason":"contention"}],"popError":{"status":500}}`)
	})

	_, _, err := ackAndPopAt(t, PopRequest{Queue: "q", Wait: true}, b)
	require.NoError(t, err)
	require.Equal(t, "/api/v1/pop/queue/q", b.last(t).URI)
}

func TestAPopThatFailsAfterTheAcksFailsOverAlone(t *testing.T) {
	t.Parallel()
	ill, well := newFake(t, 200, failedPop), newFake(t, 200, partitionLease)

	results, got, err := ackAndPopAt(t, PopRequest{Queue: "q"}, ill, well)
	require.NoError(t, err)
	require.Len(t, results, 1)
	require.Len(t, got.Messages, 3)
	require.Len(t, ill.got(), 1)
	require.Equal(t, http.MethodGet, well.last(t).Method)
}

func TestARefusedPopComesWithTheAckResults(t *testing.T) {
	t.Parallel()
	f := newFake(t, 200, acceptedAck+`null,"popError":{"status":409,"error":"use key","code":"delivery_mismatch"}}`)

	results, _, err := ackAndPopAt(t, PopRequest{Queue: "q"}, f)
	require.ErrorIs(t, err, ErrDeliveryMismatch)
	require.NotErrorIs(t, err, ErrUnavailable)
	require.ErrorContains(t, err, "use key")
	require.Len(t, results, 1)
	require.Len(t, f.got(), 1)
}

func TestAckAndPopIsRetriedLikeAPop(t *testing.T) {
	t.Parallel()
	ill := newFake(t, http.StatusBadGateway, "")
	well := newFake(t, 200, `{"results":[{"success":false,"error":"invalid or expired lease"}],"pop":null}`)

	results, _, err := ackAndPopAt(t, PopRequest{Queue: "q"}, ill, well)
	require.NoError(t, err)
	require.True(t, results[0].Doubtful)

	_, _, err = ackAndPopAt(t, PopRequest{Queue: "q", AutoAck: true}, ill, well)
	require.ErrorIs(t, err, ErrOutcomeUnknown)

	results, _, err = ackAndPopAt(t, PopRequest{Queue: "q", AutoAck: true}, newFake(t, 200, failedPop), well)
	require.ErrorIs(t, err, ErrOutcomeUnknown)
	require.Len(t, results, 1)
	require.Len(t, well.got(), 1, "a pop with AutoAck is not repeated")
}

var malformedAckPops = []string{
	``, `{}`, `[]`, `<html>`, `{"results":[{},{}],"pop":null}`, acceptedAck + `7}`, acceptedAck + `null}{}`,
	acceptedAck + `null,"popError":{}}`, acceptedAck + keyLease,
}

func TestAckAndPopRejectsAMalformedResponse(t *testing.T) {
	t.Parallel()
	for _, body := range malformedAckPops {
		results, got, err := ackAndPopAt(t, PopRequest{Queue: "q"}, newFake(t, 200, body))
		require.Error(t, err, body)
		require.Nil(t, results, body)
		require.Nil(t, got, body)
	}
}

func FuzzAckPopResponse(f *testing.F) {
	for _, body := range append([]string{acceptedAck + keyLease + `}`, failedPop}, malformedAckPops...) {
		f.Add([]byte(body))
	}

	f.Fuzz(func(t *testing.T, body []byte) {
		response, err := decodeAckPop(&answer{body: body})
		if err == nil && response.popFailure != nil {
			require.GreaterOrEqual(t, response.popFailure.Status, http.StatusBadRequest)
		}
		if err == nil && response.popIgnored {
			require.Nil(t, response.pop)
		}
	})
}
