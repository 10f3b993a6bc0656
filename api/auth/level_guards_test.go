package auth

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLevelOfFeatureRoutes(t *testing.T) {
	t.Parallel()
	for request, want := range map[string]Level{
		"POST /api/v1/unmark":               Admin,
		"POST /api/v1/purge":                Admin,
		"POST /api/v1/system/spool/replay":  Admin,
		"POST /api/v1/system/spool/forget":  Admin,
		"GET /api/v1/resources/keys":        ReadOnly,
		"GET /api/v1/schedules":             ReadOnly,
		"PUT /api/v1/schedules/s":           ReadWrite,
		"DELETE /api/v1/schedules/s":        ReadWrite,
		"POST /api/v1/schedules/s/run":      ReadWrite,
		"GET /api/v1/dlq/1":                 ReadOnly,
		"DELETE /api/v1/dlq/1":              ReadWrite,
		"GET /api/v1/resources/messages/id": ReadOnly,
		"GET /api/v1/status/versions":       ReadOnly,
		"GET /api/v1/status/size":           ReadOnly,
		"GET /api/v1/status/freshness":      ReadOnly,
		"GET /api/v1/brokers":               AnyRole,
		"POST /api/v1/brokers":              ReadWrite,
		"POST /api/v1/outcome":              ReadWrite,
		"POST /inbox/source":                Public,
		"GET /inbox/source":                 ReadWrite,
		"POST /inboxes":                     ReadWrite,
		"POST /api/v1/lease/inbox/extend":   ReadWrite,
	} {
		method, path, _ := strings.Cut(request, " ")
		require.Equal(t, want, LevelOf(method, path), request)
	}
}
