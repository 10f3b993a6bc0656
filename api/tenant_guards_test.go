package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestManagementRoutesUseTheTenantOfTheToken(t *testing.T) {
	t.Parallel()
	f := setup(t, withTenantClaim, withStoredMessages)
	send := func(tenant, role, request string) *httptest.ResponseRecorder {
		parts := append(strings.SplitN(request, " ", 3), "")
		return f.do(parts[0], "/api/v1/"+parts[1], parts[2], authorizationHeader, tenantToken(t, role, tenant))
	}
	own := func(request string) string { return send(ownTenant, "admin", request).Body.String() }

	own(`POST configure {"queue":"q","options":{"retryLimit":0}}`)
	own(`POST push {"items":[{"queue":"q","transactionId":"t","key":"k","payload":1},{"queue":"q","payload":2}]}`)
	var popped struct {
		Messages []struct{ ID, PartitionID, LeaseID string }
	}
	require.NoError(t, json.Unmarshal([]byte(own("GET pop/queue/q?batch=1")), &popped))
	m := popped.Messages[0]
	const failure = `POST ack {"transactionId":"t","partitionId":%q,"leaseId":%q,"status":"dlq"}`
	require.Contains(t, own(fmt.Sprintf(failure, m.PartitionID, m.LeaseID)), `"dlq":true`)
	_, err := f.parts.Reader.Refresh(t.Context())
	require.NoError(t, err)
	_, err = f.db.Pool().Exec(t.Context(),
		`insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_messages)
		select 1, date_trunc('minute', now() - interval '5 minutes'), id, '', 7 from waggle.queue`)
	require.NoError(t, err)

	// shows is a part of the response that only the owner gets.
	for _, c := range []struct{ request, allowed, refused, shows string }{
		{"GET resources/queues", "read-only", "write-only", `"name":"q"`},
		{"GET resources/queues/q", "read-only", "write-only", `"name":"q"`},
		{"GET status/versions?queue=q", "read-only", "write-only", `"versions"`},
		{"GET dlq", "read-only", "write-only", `"transactionId":"t"`},
		{"GET dlq/1", "read-only", "write-only", `"transactionId":"t"`},
		{"GET resources/messages/" + m.ID, "read-only", "write-only", `"transactionId":"t"`},
		{"GET resources/messages?key=k", "read-only", "write-only", `"transactionId":"t"`},
		{"GET status/message?id=t&partitionId=" + m.PartitionID, "read-only", "write-only", `"groups"`},
		{"GET resources/totals", "read-only", "write-only", `"queues":1`},
		{"GET analytics/activity", "read-only", "write-only", `"pushed":7`},
		{"DELETE dlq/1", "read-write", "read-only", `"transactionId":"t"`},
		{`POST purge {"queue":"q"}`, "admin", "read-write", `"purged":2`},
		{"DELETE resources/queues/q", "admin", "read-write", `"deleted":true`},
	} {
		require.Equal(t, http.StatusForbidden, send(ownTenant, c.refused, c.request).Code, c.request)
		require.NotContains(t, send(foreignTenant, c.allowed, c.request).Body.String(), c.shows, c.request)
		assert.Contains(t, send(ownTenant, c.allowed, c.request).Body.String(), c.shows, c.request)
	}
}

func TestAPurgeIsRefusedWithATrailingSlashOrAFilter(t *testing.T) {
	t.Parallel()
	f := setup(t, withTenantClaim)
	purge := func(role, path, body string) int {
		return f.do("POST", path, body, authorizationHeader, tenantToken(t, role, ownTenant)).Code
	}

	require.Contains(t, []int{403, 404}, purge("read-write", "/api/v1/purge/", `{"queue":"q"}`))
	require.Equal(t, http.StatusBadRequest, purge("admin", "/api/v1/purge", `{"queue":"q","partition":"p"}`))
}
