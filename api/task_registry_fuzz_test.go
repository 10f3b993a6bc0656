package api

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/taskinfo"
)

func TestARegistrationIsReadAsItWasWritten(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		want := map[string]taskinfo.Limits{}
		var tasks []map[string]any
		for i := range random.IntN(5) {
			name := fmt.Sprintf("é<\"%d", i)
			limit := taskinfo.Limit{
				Concurrency: random.IntN(2) * random.IntN(taskinfo.MaxConcurrency),
				Rate:        float64(random.IntN(2)) * (taskinfo.MinRate + random.Float64()),
			}
			task := map[string]any{"name": name}
			want[name] = nil
			if limit != (taskinfo.Limit{}) {
				limit.By = []string{"", "customer id"}[random.IntN(2)]
				want[name] = taskinfo.Limits{limit}
				task["limit"] = limit
			}
			if limit.Rate > 0 && random.IntN(2) == 0 {
				shared := taskinfo.Limit{Name: name, Rate: limit.Rate, Per: 60, Burst: 1 + random.IntN(9)}
				want[name] = append(want[name], shared)
				task["limit"], task["limits"] = nil, want[name]
			}
			tasks = append(tasks, task)
		}
		body, err := json.Marshal(map[string]any{"app": "shop", "worker": "w", "tasks": tasks})
		require.NoError(t, err)

		got, err := readRegistration(body)
		require.NoError(t, err)
		require.Equal(t, want, got.Tasks)
	}
}

func FuzzReadRegistration(f *testing.F) {
	f.Add([]byte(`{"app":"a","worker":"w","tasks":[{"name":"t","limit":{"concurrency":1,"rate":1e-3,"by":"b"}}]}`))
	f.Add([]byte(`{"app":"a","worker":"w","tasks":[{"name":"t","limit":{"rate":"NaN"}},null],"renew":true}`))
	f.Add([]byte(`{"app":"a","worker":"w","tasks":[{"name":"t","limits":[{"name":"n","by":"b","default":1}]}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		registration, err := readRegistration(body)
		if err != nil {
			return
		}

		require.NoError(t, taskinfo.CheckName("app", registration.App))
		require.NotEmpty(t, registration.Worker)
		for name, limits := range registration.Tasks {
			require.NoError(t, taskinfo.CheckName("name", name))
			require.NoError(t, limits.Check())
		}
	})
}
