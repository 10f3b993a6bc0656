package task

import (
	"context"
	"encoding/json"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/internal/jobrules"
)

func TestAnUnknownJobIsDeadLetteredOnlyAfterADayAndAGrace(t *testing.T) {
	t.Parallel()
	var logged strings.Builder
	u := newUnknownTasks(slog.New(slog.NewTextHandler(&logged, nil)))
	m := &client.Message{ID: "a", CreatedAt: time.Now()}
	at := func(age time.Duration) error { return u.verdict(t.Context(), "new", m, m.CreatedAt.Add(age)) }

	require.Equal(t, jobrules.HandBack{Delay: time.Second}, at(0))
	require.Equal(t, jobrules.HandBack{Delay: 15 * time.Second}, at(30*time.Second))
	require.Equal(t, 1, strings.Count(logged.String(), "unknown task"))

	require.Equal(t, jobrules.HandBack{Delay: time.Minute}, at(oldAfter))
	m.DeliveryAttempt++ // another worker has run it
	require.Equal(t, jobrules.HandBack{Delay: time.Minute}, at(oldAfter+unknownGrace))
	require.ErrorContains(t, at(oldAfter+2*unknownGrace), "still unknown after a day")

	for i := range maxOldJobs + 1 {
		m.ID = strconv.Itoa(i)
		require.Error(t, at(2*oldAfter))
	}
	require.Len(t, u.old, maxOldJobs)
	require.Error(t, at(2*oldAfter+staleAfter))
	require.Len(t, u.old, 1)
}

func TestTheIDOfAHandlersFlowIsThatOfTheOtherSDKs(t *testing.T) {
	t.Parallel()
	const id = "0191a5c0-0000-7000-8000-000000000001"
	for _, row := range []struct{ transactionID, replayOf, identity string }{
		{id, "", id},
		{"dlq:1", id, id},
		{"schedule:a", "", "schedule:a"},
		{"order-7", "", "message"},
		{"00000000-0000-0000-0000-000000000000", "", "message"},
	} {
		job := &Delivery{ID: "message", Queue: "shop.low", Headers: map[string]string{"waggle-replay-of": row.replayOf}}
		job.message.TransactionID = row.transactionID
		require.Equal(t, "shop.low\n"+row.identity, job.parent())
	}

	resize := Remote[json.RawMessage, None](&App{name: "shop", tasks: map[string]*definition{}}, "resize")
	stage := resize.Job(json.RawMessage(`{"n":[2,1],"m":{"y":"<é>","x":1}}`),
		WithKey("k"), WithHeader("a", "1"), WithHeader("waggle-replay-of", "x"), WithHeader("tracestate", "y=1"))
	content, err := contentOf([]stagePlan{stage.plan()}, flowOptions{name: "album"})
	require.NoError(t, err)
	require.Equal(t, "a", headerNames([]stagePlan{stage.plan()}))
	derived := new(flowIDs).next("shop.low\nschedule:a", "album", content)
	require.Equal(t, "6267e8051fe1ba63c3457a3e514c060a51da61f448002c4e22ccc1e3094b5d9d", derived.id)

	inStep := (&flowIDs{step: "charge"}).next("shop.low\nschedule:a", "album", content)
	require.Equal(t, digest([]byte("shop.low\nschedule:a\nstep:charge\n"+content+"\n0")), inStep.id)
}

func TestNilSlicesAndMapsAreSentAsEmptyOnes(t *testing.T) {
	t.Parallel()
	encoded, err := encodeArgs(&definition{}, map[string]any{"list": []int(nil), "map": map[string]int(nil)})
	require.NoError(t, err)
	require.JSONEq(t, `{"list":[],"map":{}}`, string(encoded))
}

func TestALimitedHandlerStopsFetchingAheadInEveryPriority(t *testing.T) {
	t.Parallel()
	app := NewApp("shop", Config{})
	nothing := func(context.Context, None) (None, error) { return None{}, nil }
	Remote[None, None](app, "remote", Limited(Limit{Rate: 1}))
	require.False(t, app.newDispatcher(nil).RoutingFor("shop.normal").HasLimits)

	Define(app, "resize", nothing, Limited(Limit{Rate: 1}), DefaultPriority(Low))
	d := app.newDispatcher(nil)
	require.Equal(t, jobrules.Routing{TaskDigests: "rNUy2J", HasLimits: true}, d.RoutingFor("shop.low"))
	require.Equal(t, jobrules.Routing{TaskDigests: "rNUy2J", HasLimits: true}, d.RoutingFor("shop.normal"))
}
