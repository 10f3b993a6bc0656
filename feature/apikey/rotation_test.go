package apikey_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/internal/testkit"
)

// rotationsUnderLoad ends the key of busy autoAck consumers again and again, and counts the messages that arrive.
func (s site) rotationsUnderLoad(t *testing.T) {
	const rotations, consumers, perRotation = 5, 8, 400
	durable := func(queue string, partition int) string {
		one := fmt.Sprintf(`{"queue":%q,"partition":"%d","payload":1}`, queue, partition)
		return `POST /api/v1/push {"items":[` + strings.Repeat(one+",", perRotation-1) + one + `]}`
	}
	ephemeral := func(queue string, partition int) string {
		messages := strings.Repeat(`{"payload":1},`, perRotation-1) + `{"payload":1}`
		const request = `POST /api/v1/ephemeral/push {"queue":%q,"partition":"%d","messages":[%s]}`
		return fmt.Sprintf(request, queue, partition, messages)
	}

	for queue, c := range map[string]struct {
		push func(queue string, partition int) string
		pop  string
	}{
		"ranges": {durable, "pop/queue/ranges?delivery=partition"},
		"jobs":   {durable, "pop/queue/jobs?delivery=message"},
		"memory": {ephemeral, "ephemeral/pop?queue=memory"},
	} {
		t.Run(queue, func(t *testing.T) {
			pop := s.keysOnly.URL + "/api/v1/" + c.pop + "&autoAck=true"
			secret := s.manage(t, "create "+queue+" --role read-write")
			var received atomic.Int64

			for round := range rotations {
				expect(t, 201, s.keysOnly, s.root, c.push(queue, round))
				before := received.Load()
				var popping errgroup.Group
				for range consumers {
					popping.Go(func() error { return popAll(t, pop+"&batch=1", secret, &received) })
				}
				testkit.Eventually(t, "messages arrive", func() bool { return received.Load() > before })

				rotate := "POST /api/v1/api-keys/" + queue + `/rotate {"overlapSeconds":0}`
				rotated := expect(t, 200, s.keysOnly, s.root, rotate)
				require.NoError(t, popping.Wait())
				secret = secretPattern.FindString(rotated)
			}

			require.NoError(t, popAll(t, pop+"&batch=1000", secret, &received))
			require.EqualValues(t, rotations*perRotation, received.Load())
		})
	}
}

// popAll counts messages until the queue is empty or the key is refused.
func popAll(t *testing.T, url, secret string, received *atomic.Int64) error {
	for {
		got, err := testkit.TryCall(t.Context(), http.MethodGet, url, "", "Authorization", secret)
		if err != nil || got.Status == http.StatusUnauthorized || got.Status == http.StatusNoContent {
			return err
		}
		if got.Status != http.StatusOK {
			return fmt.Errorf("status %d: %s", got.Status, got.Body)
		}

		var response struct{ Messages []json.RawMessage }
		err = json.Unmarshal([]byte(got.Body), &response)
		if err != nil || len(response.Messages) == 0 {
			return err
		}
		received.Add(int64(len(response.Messages)))
	}
}
