package api

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/feature"
)

func FuzzFeatureOperations(f *testing.F) {
	f.Add([]byte(`[{"op":"incr","ns":"n","key":"k","delta":1e3,"max":5,"ttlSeconds":1},{"op":"getMany","ns":"n","keys":["a"]}]`))
	f.Add([]byte(`{"operations":[{"op":"schedule","queue":"q","timerKey":"k","txn":"t","delayMs":-1e99,"payload":"MQ==","payloadZstd":false}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if jsonwire.Check(body) != nil {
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

func TestFeatureRoutesAreScoped(t *testing.T) {
	t.Parallel()
	h := setup(t).handlers()
	// The connectors file names each connector's tenant.
	others := slices.Concat(h.coreRoutes(), h.connector.connectorRoutes())
	for _, r := range h.routes() {
		if !slices.ContainsFunc(others, func(other *web.Route) bool { return other.Pattern == r.Pattern }) {
			require.Equal(t, !strings.Contains(r.Pattern, "/system/"), r.Scoped, r.Pattern)
		}
	}
	for _, r := range h.connector.connectorRoutes() {
		require.False(t, r.Scoped, r.Pattern)
	}
}
