package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

// lateInterrupt is a transport that interrupts once the answer to a pop has been read.
type lateInterrupt struct {
	http.Transport
	interrupt func()
}

func (l *lateInterrupt) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := l.Transport.RoundTrip(r)
	if err == nil {
		response.Body = &interruptingBody{response.Body, l.interrupt}
	}
	return response, err
}

type interruptingBody struct {
	io.ReadCloser
	interrupt func()
}

func (b *interruptingBody) Close() error {
	b.interrupt()
	return b.ReadCloser.Close()
}

func TestAnInterruptedPopWritesWhatItHasGot(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	requireCode(t, ExitDone, run(t, "1\n2\n", "push", "q", "--url", f.URL))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	transport := &lateInterrupt{interrupt: cancel}
	defer transport.CloseIdleConnections()
	cl, err := client.New(client.Config{URLs: []string{f.URL}, HTTP: &http.Client{Transport: transport}})
	require.NoError(t, err)
	var out bytes.Buffer
	p := &popper{
		command: &PopCmd{Queue: "q", Batch: 100, Follow: true, DataOnly: true, Ack: true}, client: cl,
		out: bufio.NewWriter(&out), stderr: io.Discard,
	}
	require.NoError(t, p.run(ctx, client.PopRequest{Queue: "q", Batch: 100}))
	require.Equal(t, "1\n2\n", out.String())
	require.Equal(t, 2, f.acked())
}

func TestPopSaysThatAGroupHasBegun(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ from, delivery, want string }{
		"it has consumed": {
			"all", `"partitions":[{"next":5,"end":5}]`, "`waggle seek q --group g --to beginning --url ",
		},
		"nothing is there":   {"all", `"partitions":[]`, ""},
		"new is where it is": {"new", `"partitions":[{"next":5,"end":5}]`, ""},
		"it began elsewhere": {
			"2031-04-05T06:07:08Z", `"partitions":[{"next":5,"end":5}]`,
			"`waggle seek q --group g --to 2031-04-05T06:07:08Z --url ",
		},
		"it began there": {
			"2031-04-05T06:07:08Z", `"subscription":{"mode":"timestamp","from":"2031-04-05T06:07:08.000000Z"},"partitions":[{"next":5,"end":5}]`, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.answer = func(w http.ResponseWriter, r *http.Request, _ []byte) bool {
				asksWhere := r.URL.Path == "/api/v1/status/delivery"
				if asksWhere {
					_, _ = io.WriteString(w, `{"queue":"q","group":"g",`+c.delivery+`}`)
				}
				return asksWhere
			}
			got := run(t, "", "pop", "q", "--group", "g", "--from", c.from, "--url", f.URL)
			requireCode(t, ExitDone, got)
			if c.want == "" {
				require.Empty(t, got.stderr)
			} else {
				require.Contains(t, got.stderr, c.want)
			}
		})
	}
}

// writerFunc is a reader's side of standard output.
type writerFunc func(p []byte) (int, error)

func (w writerFunc) Write(p []byte) (int, error) { return w(p) }

func TestPopHoldsTheLeaseForASlowReader(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	requireCode(t, ExitDone, run(t, "1\n", "push", "q", "--url", f.URL))
	extended := make(chan string, 100)
	f.answer = func(w http.ResponseWriter, r *http.Request, body []byte) bool {
		if r.URL.Path != "/api/v1/lease/lease/extend" {
			return false
		}
		extended <- string(body)
		_, _ = io.WriteString(w, `{"success":true,"renewed":1}`)
		return true
	}
	reader := writerFunc(func(p []byte) (int, error) {
		for range 3 {
			select {
			case body := <-extended:
				require.JSONEq(t, `{"seconds":1}`, body)
			case <-time.After(30 * time.Second):
				return 0, errors.New("the lease has ended")
			}
		}
		return len(p), nil
	})
	var stderr bytes.Buffer
	code := Run(t.Context(), &Session{
		Args: []string{"pop", "q", "--ack", "--lease", "1s", "--url", f.URL}, Stdin: strings.NewReader(""), Stdout: reader, Stderr: &stderr,
	})
	require.Equal(t, ExitDone, code, stderr.String())
	require.Equal(t, 1, f.acked())
}
