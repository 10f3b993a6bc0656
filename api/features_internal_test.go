package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature"
	"waggle/feature/apikey"
	"waggle/feature/audittrail"
	"waggle/feature/compaction"
	"waggle/feature/cron"
	"waggle/feature/ephemeral"
	"waggle/feature/flow"
	"waggle/feature/freshness"
	"waggle/feature/job"
	"waggle/feature/kv"
	"waggle/feature/step"
	"waggle/feature/task"
	"waggle/feature/timer"
)

// withAllFeatures returns a server that lists every route but cannot serve any, and its OpenAPI document.
func withAllFeatures() (*Server, []byte, error) {
	s := &Server{parts: Parts{
		KV: new(kv.Service), Timers: new(timer.Service), Schedules: new(cron.Service), APIKeys: new(apikey.Service),
		Audit:     new(audittrail.Service),
		Ephemeral: new(ephemeral.Service), Compaction: new(compaction.Service), Connectors: struct{ Connectors }{},
		Jobs: new(job.Service), Tasks: new(task.Service), Flows: new(flow.Service), Steps: new(step.Service),
		Freshness: new(freshness.Service),
	}}
	document, err := openAPI("test", slices.Collect(maps.Keys(s.features()))...)
	return s, document, err
}

// isOptional reports whether a request is for a feature that the test double lacks.
func isOptional(method, target string) bool {
	found, _, _ := optionalRoutes().find(method, target)
	return found != unmatched
}

var optionalRoutes = sync.OnceValue(func() *router {
	s, _, _ := withAllFeatures()
	return newRouter(slices.Concat(slices.Collect(maps.Values(s.features()))...))
})

func TestFeatureRoutesAreDescribedAndScoped(t *testing.T) {
	s, text, err := withAllFeatures()
	require.NoError(t, err)
	var document struct {
		Paths map[string]map[string]json.RawMessage
	}
	require.NoError(t, json.Unmarshal(text, &document))
	for name, routes := range s.features() {
		for _, r := range routes {
			// The connectors file names each connector's tenant.
			require.Equal(t, name != "connectors" && !strings.Contains(r.pattern, "/system/"), r.scoped, r.pattern)
			for method := range r.methods {
				if method != http.MethodHead {
					require.Contains(t, document.Paths[documentPath(r.pattern)], strings.ToLower(method), r.pattern)
				}
			}
		}
	}
}

func FuzzFeatureOperations(f *testing.F) {
	f.Add([]byte(`[{"op":"incr","ns":"n","key":"k","delta":1e3,"max":5,"ttlSeconds":1},{"op":"getMany","ns":"n","keys":["a"]}]`))
	f.Add([]byte(`{"operations":[{"op":"schedule","queue":"q","timerKey":"k","txn":"t","delayMs":-1e99,"payload":"MQ==","payloadZstd":false}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if checkJSON(body) != nil {
			return
		}
		if _, err := readKVOperations(body, 4); err != nil {
			require.ErrorAs(t, err, new(*feature.Error))
		}
		operations, err := readTimerOperations(body, 4, false)
		for i := 0; err == nil && i < len(operations); i++ {
			o := operations[i]
			require.LessOrEqual(t, o.Delay.Abs(), timerHorizon)
			require.True(t, o.Cancel || o.Zstd || json.Valid(o.Message.Payload))
		}
	})
}
