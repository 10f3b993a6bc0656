package api

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/taskinfo"
)

func FuzzReadFlowPlan(f *testing.F) {
	f.Add([]byte(`{"id":"f","stages":[{"jobs":[{"queue":"q","key":"k","headers":{"a":"b"},"payload":[1]}]},{}]}`))
	f.Add([]byte(`{"stages":[{"jobs":[null]}]}`))
	f.Add([]byte(`{"stages":{}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		plan, err := readFlowPlan(body)
		if err != nil {
			return
		}

		require.NotEmpty(t, plan.Stages)
		require.LessOrEqual(t, len(plan.Stages), taskinfo.MaxStages)
		for _, stage := range plan.Stages {
			for _, planned := range stage.Jobs {
				require.NotEmpty(t, planned.Queue)
				require.True(t, json.Valid(planned.Payload))
			}
		}
	})
}
