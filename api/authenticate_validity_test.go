package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/fault"
	"waggle/internal/domain/keyset"
	"waggle/internal/testkit/keytest"
	"waggle/pg"
)

func TestAPopWhoseKeyEndsReportsWhatHasCommitted(t *testing.T) {
	t.Parallel()
	messages := &broker.PopAnswer{Parts: []broker.PopPart{{
		Queue: "q", Partition: "p", Attempt: 1,
		Messages: []broker.Message{{TransactionID: "t", Payload: []byte(`"consumed"`)}},
	}}}
	cases := map[string]struct {
		autoAck  bool
		answer   *broker.PopAnswer
		err      error
		want     string
		returned int
	}{
		"consumed messages":  {autoAck: true, answer: messages, want: `"consumed"`},
		"an unknown outcome": {autoAck: true, err: pg.ErrUnknownOutcome, want: fault.OutcomeUnknown},
		"nothing consumed":   {autoAck: true, err: context.Canceled, want: auth.ReasonAPIKey},
		"leased messages":    {answer: messages, want: auth.ReasonAPIKey, returned: 1},
	}
	routes := map[string]func(f *fixture, autoAck, secret string) *httptest.ResponseRecorder{
		"pop": func(f *fixture, autoAck, secret string) *httptest.ResponseRecorder {
			return f.do(http.MethodGet, "/api/v1/pop/queue/q?autoAck="+autoAck, "", "Authorization", secret)
		},
		"ack and pop": func(f *fixture, autoAck, secret string) *httptest.ResponseRecorder {
			body := `{"acknowledgments":[],"pop":{"queue":"q","autoAck":` + autoAck + `}}`
			return f.do(http.MethodPost, "/api/v1/ack/batch", body, "Authorization", secret)
		},
	}

	for name, c := range cases {
		for route, send := range routes {
			t.Run(route+"/"+name, func(t *testing.T) {
				keys := keytest.New()
				secret := keys.Create(t, keyset.Key{Name: "worker", Role: "read-write"})
				f := setup(t, func(f *fixture) { f.auth = auth.NewForKeys(keys.Set, nil) })
				f.pop = func(ctx context.Context, _ broker.PopRequest) (*broker.PopAnswer, error) {
					keys.Revoke(secret)
					<-ctx.Done()
					return c.answer, c.err
				}

				response := send(f, strconv.FormatBool(c.autoAck), secret)
				require.Contains(t, response.Body.String(), c.want)
				require.Len(t, f.returned, c.returned)
			})
		}
	}
}
