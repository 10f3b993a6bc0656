package explorer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/sqstest"
	"waggle/client"
)

// access has a sequence's clients, one for each broker. They do not retry, so an error tells what can have happened.
type access struct {
	site    *site
	token   string
	http    *http.Client
	clients []*client.Client
	sqs     []*sqs.Client
}

var silent = slog.New(slog.DiscardHandler)

func newAccess(q *sequence) *access {
	s := q.site
	a := &access{site: s, token: s.token(q.tenant), http: &http.Client{Transport: &watcher{sequence: q}}}
	if s.setup.grants {
		a.token = s.token(q.tenant, "manage:"+q.name+"*", "kv:"+q.name)
	}

	for _, broker := range s.brokers {
		a.clients = append(a.clients, a.connect(a.token, a.http, broker.URL))
		a.sqs = append(a.sqs, sqstest.NewClient(s.t, broker.SQSURL(), func(options *sqs.Options) {
			options.Credentials = credentials.NewStaticCredentialsProvider("dummy", "dummy", a.token)
			options.HTTPClient = a.http
		}))
	}
	return a
}

func (a *access) connect(token string, through *http.Client, urls ...string) *client.Client {
	c, err := client.New(client.Config{
		URLs: urls, Token: token, HTTP: through, Rounds: 1, Timeout: stepTimeout, Logger: silent,
	})
	require.NoError(a.site.t, err)
	return c
}

func (a *access) anyBroker() int { return rand.IntN(len(a.clients)) }

// request calls a route for which the SDK has no method. The response may be nil.
func (a *access) request(ctx context.Context, broker int, method, path, body string, response any) error {
	url := a.clients[broker].URLs()[0] + path
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)

	got, err := a.http.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = got.Body.Close() }()
	text, err := io.ReadAll(got.Body)

	switch {
	case err != nil:
		return err
	case got.StatusCode >= http.StatusBadRequest:
		return &client.Error{Method: method, URL: path, Status: got.StatusCode, Message: string(text)}
	case response == nil:
		return nil
	}
	return json.Unmarshal(text, response)
}

// watcher sees every HTTP response that a sequence gets, and records those with the status 500.
type watcher struct {
	sequence *sequence
	// crashed keeps all further requests from leaving, as if their process had died.
	crashed atomic.Bool
}

// RoundTrip implements http.RoundTripper.
func (w *watcher) RoundTrip(request *http.Request) (*http.Response, error) {
	if w.crashed.Load() {
		return nil, errors.New("the worker has crashed")
	}

	s := w.sequence.site
	began := s.now()
	response, err := s.transport.RoundTrip(request)
	if strings.HasSuffix(request.URL.Path, "/tasks/suspend") {
		w.sequence.noteSuspension(response, err)
	}
	if err != nil || response.StatusCode != http.StatusInternalServerError {
		return response, err
	}

	body, err := io.ReadAll(response.Body)
	_ = response.Body.Close()
	if err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	s.noteServerError(errorResponse{
		span: span{began, s.now()}, sequence: w.sequence.index,
		request: request.Method + " " + request.URL.String() + " " + request.Header.Get("X-Amz-Target"), body: body,
	})
	return response, nil
}
