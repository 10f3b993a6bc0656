package api

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/pg"
)

const (
	ackBatchPath = "/api/v1/ack/batch"
	oneAckResult = `[{"index":0,"transactionId":"t","success":true,"error":null,` +
		`"leaseReleased":false,"dlq":false,"noop":false}]`
)

// oneAckAnd is the body of one ack of the group g with a pop.
func oneAckAnd(pop string) string {
	return `{"pop":` + pop + `,"consumerGroup":"g","acknowledgments":[{"transactionId":"t","partitionId":"p"}]}`
}

// invalidPops are pop objects, each with a part of its error.
var invalidPops = map[string]string{
	`7`:                                  `expected an object`,
	`{}`:                                 "queue is required",
	`{"queue":""}`:                       "queue is required",
	`{"task":"t","partition":"p"}`:       "queue is required",
	`{"queue":7}`:                        `expected a string`,
	`{"queue":"\u0001"}`:                 "queue" + control,
	`{"queue":"q","batch":"1"}`:          "pop.batch must be a JSON integer",
	`{"queue":"q","batch":1.5}`:          "batch: invalid integer",
	`{"queue":"q","wait":1}`:             "wait: provided string was not",
	`{"queue":"q","delivery":"keys"}`:    badMode,
	`{"queue":"q","perKey":10001}`:       badPerKey,
	`{"queue":"q","wait":{"for":"all"}}`: "pop.wait must be a JSON boolean",

	`{"queue":"q","delivery":"key","conflation":true}`: badConflation,
}

func TestAnInvalidPopIsRefusedBeforeAnyAck(t *testing.T) {
	t.Parallel()
	f := setup(t)
	for pop, says := range invalidPops {
		w := f.do("POST", ackBatchPath, oneAckAnd(pop))
		require.Equal(t, http.StatusBadRequest, w.Code, pop)
		require.Contains(t, w.Body.String(), says)
		require.Empty(t, f.acked, pop)
		require.Empty(t, f.popped, pop)
	}
}

func TestAckAndPopRespondsWithBothParts(t *testing.T) {
	t.Parallel()
	f := setup(t)
	f.requireJSON(f.do("POST", ackBatchPath, oneAckAnd(`null`)), http.StatusOK, oneAckResult)
	require.Empty(t, f.popped)

	answers := []*broker.PopAnswer{nil, oneMessage(), {Conflation: true}, {Conflation: true, Paused: true}}
	for _, answer := range answers {
		f.pops(answer, nil)
		alone := f.do("GET", "/api/v1/pop/queue/q", "").Body.String()
		if answer == nil {
			alone = "null"
		}

		w := f.do("POST", ackBatchPath, oneAckAnd(`{"queue":"q"}`))
		f.requireJSON(w, http.StatusOK, `{"results":`+oneAckResult+`,"pop":`+alone+`}`)
	}
	require.Empty(t, f.returned)
}

func TestThePopFollowsTheAcksAndInheritsTheirGroup(t *testing.T) {
	t.Parallel()
	for pop, group := range map[string]string{
		`{"queue":"q"}`:                      "g",
		`{"queue":"q","consumerGroup":null}`: "g",
		`{"queue":"q","consumerGroup":"h"}`:  "h",
		`{"queue":"q","consumerGroup":""}`:   "",
	} {
		f := setup(t)
		f.pop = func(context.Context, broker.PopRequest) (*broker.PopAnswer, error) {
			require.Len(t, f.acked, 1)
			return nil, nil
		}

		require.Equal(t, http.StatusOK, f.do("POST", ackBatchPath, oneAckAnd(pop)).Code)
		require.Equal(t, "g", f.group)
		require.Equal(t, group, f.popped[0].Group, pop)
	}
}

func TestAFailedPopKeepsTheAckResults(t *testing.T) {
	t.Parallel()
	mismatch := &broker.DeliveryMismatchError{Stored: broker.PerKey, Requested: broker.PerPartition}
	for _, c := range []struct {
		err          error
		status, says string
	}{
		{mismatch, "409", `"code":"delivery_mismatch"`},
		{pg.ErrNotFinalized, "409", "`waggle migrate finalize`\",\"code\":\"migration_required\""},
		{errors.New("broken"), "500", `"reason":"internal"`},
	} {
		f := setup(t)
		f.err = c.err
		alone := f.do("GET", "/api/v1/pop/queue/q", "")
		require.Contains(t, alone.Result().Status, c.status)
		require.Contains(t, alone.Body.String(), c.says)

		failure := `{"status":` + c.status + `,` + alone.Body.String()[1:]
		w := f.do("POST", ackBatchPath, oneAckAnd(`{"queue":"q"}`))
		f.requireJSON(w, http.StatusOK, `{"results":`+oneAckResult+`,"pop":null,"popError":`+failure+`}`)
	}
}

func TestAckAndPopHoldsNoBodyMemoryWhileItWaits(t *testing.T) {
	t.Parallel()
	f := setup(t)
	f.pop = func(context.Context, broker.PopRequest) (*broker.PopAnswer, error) {
		require.Zero(t, f.server.env.BodyMemory.Used())
		return nil, nil
	}

	require.Equal(t, http.StatusOK, f.do("POST", ackBatchPath, oneAckAnd(`{"queue":"q","wait":true}`)).Code)
	require.Len(t, f.popped, 1)
}

func TestAckAndPopLeasesNothingToAClientThatHasGone(t *testing.T) {
	t.Parallel()
	send := func(ctx context.Context, f *fixture) {
		body := strings.NewReader(oneAckAnd(`{"queue":"q","wait":true}`))
		f.server.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "POST", ackBatchPath, body))
	}

	t.Run("before a pop without acks", func(t *testing.T) {
		t.Parallel()
		f := setup(t)
		ctx, leave := context.WithCancel(t.Context())
		leave()

		body := strings.NewReader(`{"pop":{"queue":"q"},"acknowledgments":[]}`)
		f.server.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "POST", ackBatchPath, body))
		require.Empty(t, f.popped)
	})

	t.Run("during the pop", func(t *testing.T) {
		t.Parallel()
		f, answer := setup(t), oneMessage()
		ctx, leave := context.WithCancel(t.Context())
		f.pop = func(context.Context, broker.PopRequest) (*broker.PopAnswer, error) {
			leave()
			return answer, nil
		}

		send(ctx, f)
		require.Equal(t, []*broker.PopAnswer{answer}, f.returned)
	})
}

func TestAckAndPopNeedsTheRoleOfAPopAndUsesTheTenantOfTheToken(t *testing.T) {
	t.Parallel()
	f, body := setup(t, withTenantClaim), oneAckAnd(`{"queue":"q"}`)
	for _, role := range []string{"read-only", "write-only"} {
		w := f.do("POST", ackBatchPath, body, authorizationHeader, tenantToken(t, role, ownTenant))
		require.Equal(t, http.StatusForbidden, w.Code)
	}
	require.Empty(t, f.popped)

	f.do("POST", ackBatchPath, body, authorizationHeader, tenantToken(t, "read-write", ownTenant))
	require.Equal(t, uuid.MustParse(ownTenant), f.popped[0].Tenant)
}

func TestAPopObjectTakesEveryPopParameter(t *testing.T) {
	t.Parallel()
	want := map[string]string{"queue": "string", "partition": "string"}
	d, err := describe()
	require.NoError(t, err)
	shared := d.document["components"].(map[string]any)["parameters"].(map[string]any)
	for _, listed := range d.operation("GET", "/api/v1/pop")["parameters"].([]any) {
		p := listed.(map[string]any)
		if ref, isShared := p["$ref"].(string); isShared {
			p = shared[strings.TrimPrefix(ref, "#/components/parameters/")].(map[string]any)
		}
		if p["in"] == "query" {
			want[p["name"].(string)] = p["schema"].(map[string]any)["type"].(string)
		}
	}
	require.Equal(t, want, popFields)
}

// FuzzAckAndPop sends any body. A refused one neither acks nor pops.
func FuzzAckAndPop(f *testing.F) {
	f.Add([]byte(oneAckAnd(`{"queue":"q","delivery":"key","perKey":2,"wait":true,"timeout":1,"batch":null}`)))
	for pop := range invalidPops {
		f.Add([]byte(oneAckAnd(pop)))
	}

	server, d := fuzzed(f)
	f.Fuzz(func(t *testing.T, body []byte) {
		d.acked, d.popped = nil, nil
		if ask(t, server, "POST", ackBatchPath, body).Code != http.StatusOK {
			require.Empty(t, d.acked)
			require.Empty(t, d.popped)
		}

		for i := range d.popped {
			require.NoError(t, CheckPop(&d.popped[i]))
		}
	})
}
