package task

import (
	"crypto/sha256"
	"fmt"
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
	} {
		job := &Delivery{ID: "message", Queue: "shop.low", Headers: map[string]string{"waggle-replay-of": row.replayOf}}
		job.message.TransactionID = row.transactionID

		sum := sha256.Sum256([]byte("shop.low\n" + row.identity + "\nalbum\n0"))
		require.Equal(t, fmt.Sprintf("%x", sum), job.nextFlowID(nil, "album"))
	}
}

func TestNilSlicesAndMapsAreSentAsEmptyOnes(t *testing.T) {
	t.Parallel()
	encoded, err := encodeArgs(map[string]any{"list": []int(nil), "map": map[string]int(nil)})
	require.NoError(t, err)
	require.JSONEq(t, `{"list":[],"map":{}}`, string(encoded))
}
