package conformance

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func ackAndPopBody(t testing.TB, popped *answer, next object) object {
	t.Helper()
	return object{"consumerGroup": "g", "acknowledgments": list{ackOf(popped, t, 0, "completed")}, "pop": next}
}

// ackAndPop completes the first of the popped messages, and pops in the same request.
func ackAndPop(t testing.TB, s *server, popped *answer, next object) *answer {
	t.Helper()
	return s.post(t, "/api/v1/ack/batch", ackAndPopBody(t, popped, next)).is(t, 200, "{results:"+ackedForm+",pop:any}")
}

func TestAckAndPopInEveryMode(t *testing.T) {
	t.Parallel()
	for _, mode := range deliveryModes {
		s, q := plainServer.get(t), unique("ackpop")
		pushKeyed(t, s, q, "a1", "a2")
		first := pop(t, s, q, inMode(mode)+"&batch=1")
		next := object{"queue": q, "delivery": mode, "batch": 1, "wait": true}

		got := ackAndPop(t, s, first, next).is(t, 200, "{results:"+ackedForm+",pop:"+poppedForm+"}")
		require.Equal(t, true, got.at(t, "results", 0, "success"), mode)
		require.Equal(t, "a2", got.text(t, "pop", "messages", 0, "transactionId"), mode)
		require.Equal(t, mode, got.text(t, "pop", "delivery"))

		next["wait"] = false
		body := object{"consumerGroup": "g", "acknowledgments": got.at(t, "pop", "messages"), "pop": next}
		s.post(t, "/api/v1/ack/batch", body).is(t, 200, "{results:[{success:true,leaseReleased:true}],pop:null}")
	}
}

func TestAnInvalidPopAppliesNoAckAndAFailedOneAll(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("refused")
	push(t, s, q, "p", "1")
	popped := pop(t, s, q, inMode("message"))

	invalid := ackAndPopBody(t, popped, object{"queue": q, "delivery": "messages"})
	s.post(t, "/api/v1/ack/batch", invalid).refuses(t, 400, "pop", "delivery")

	got := ackAndPop(t, s, popped, object{"queue": q, "delivery": "key"})
	got.is(t, 200, "{results:[{success:true,noop:false}],pop:null,popError:"+mismatchForm+"}")
	require.Equal(t, 409, got.number(t, "popError", "status"))
}

func TestAcksTakeEffectWhileTheirPopWaits(t *testing.T) {
	t.Parallel()
	s, q := plainServer.get(t), unique("waits")
	push(t, s, q, "p", "1")
	popped := pop(t, s, q, inMode("message"))
	body := ackAndPopBody(t, popped, object{"queue": q, "delivery": "message", "wait": true, "timeout": 50_000})

	var got *answer
	done := make(chan error, 1)
	go func() {
		var err error
		got, err = s.try(t.Context(), "POST", "/api/v1/ack/batch", body)
		done <- err
	}()

	eventually(t, 30*time.Second, "the lease has ended", func() bool {
		return s.post(t, "/api/v1/lease/"+popped.text(t, "leaseId")+"/extend", "{}").number(t, "renewed") == 0
	})
	push(t, s, q, "p", "2")

	require.NoError(t, <-done)
	require.Equal(t, true, got.at(t, "results", 0, "success"))
	require.Equal(t, "2", got.text(t, "pop", "messages", 0, "transactionId"))
}
