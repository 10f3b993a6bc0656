package host_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature"
	"waggle/feature/connector"
	"waggle/feature/connector/host"
	"waggle/feature/connector/inbound"
	"waggle/feature/connector/jsonata"
	"waggle/feature/spool"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

func TestTransformsOnTheWayToAndFromOtherBrokers(t *testing.T) {
	t.Parallel()
	for kind, newPeer := range map[string]func(*testing.T) connectorPeer{"kafka": kafkaPeer, "nats": natsPeer} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			peer := newPeer(t)
			t.Cleanup(peer.start())
			peer.prepare([]byte(`{"other":1}`))
			_, c := startTransforming(t, pgtest.New(t, pgtest.Finalized()).URL, `
destinations:
  out: {type: %[1]s, queue: out, %[2]s, transform: {expression: '{"sent": n + 1}', timeoutMs: 5000}}
sources:
  in: {type: %[1]s, queue: in, %[3]s, transform: {expression: sent * 10, timeoutMs: 5000}}`,
				kind, peer.destination, peer.source)

			_, err := c.Push(t.Context(), []client.Item{{Queue: "out", Key: "k", Payload: []byte(`{"n":1}`)}})
			require.NoError(t, err)

			received := testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "in", 1))
			require.Equal(t, map[string][]string{"k": {"20"}}, received)
			require.Equal(t, originalBytes(`{"other":1}`), string(firstDeadLetter(t, c, "in").Data))
		})
	}
}

// loadWithEngine loads a file whose transforms find no engine while down is set.
func loadWithEngine(t *testing.T, text string, down *atomic.Bool) *connector.File {
	engine := jsonata.New()
	t.Cleanup(engine.Close)
	compile := func(expression string, limits connector.Limits) (connector.Program, error) {
		program, err := engine.Compile(expression, limits)
		return func(ctx context.Context, input, variables []byte) ([]byte, error) {
			if down.Load() {
				return nil, connector.ErrEngineUnavailable
			}
			return program(ctx, input, variables)
		}, err
	}

	return loadWithCompiler(t, text, compile)
}

func loadWithCompiler(t *testing.T, text string, compile connector.Compiler) *connector.File {
	path := filepath.Join(t.TempDir(), "connectors.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	file, errs := connector.Load(path, func(string) string { return "" }, connector.WithCompiler(compile))
	require.Empty(t, errs)
	return file
}

func TestTheSpoolTakesResultsAndNeedsNoEngineToReplay(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	plane := featuretest.New(t)
	file := loadWithEngine(t, `
sources:
  s: {type: http, queue: q, transform: {expression: $ * 2, onError: dead, timeoutMs: 5000}}`, &down)
	sources, err := host.New(t.Context(), plane.Env, file, false)
	require.NoError(t, err)
	t.Cleanup(sources.Close)

	disk, err := spool.Open(t.Context(), spool.Config{
		Dir: t.TempDir(), MaxBytes: 1 << 20, Broker: plane.Env.Broker, DB: plane.Env.DB, Logger: plane.Env.Logger,
		Sections: host.SpoolSections(file),
	})
	require.NoError(t, err)
	t.Cleanup(disk.Close)
	disk.SetSink(sources.Replay)
	disk.Start()
	disk.SetMaintenance(true)
	h := host.Spooling{Host: sources, Spool: disk}

	send := func(key, body string) error {
		header := http.Header{"Idempotency-Key": {key}}
		_, err := h.Accept(t.Context(), inbound.Request{Source: "s", Header: header, Body: []byte(body)})
		return err
	}
	require.NoError(t, send("good", "1"))
	require.NoError(t, send("bad", `"text"`))

	down.Store(true)
	var refusal *feature.Error
	require.ErrorAs(t, send("later", "2"), &refusal)
	require.Equal(t, http.StatusServiceUnavailable, refusal.Status)
	require.EqualValues(t, 2, disk.Status().PendingMessages)

	require.Empty(t, awaitReplayed(t, h).Kept)
	require.Equal(t, []string{"2"}, plane.Consume(t, broker.DefaultTenant, "q"))
}

func TestSlowTransformsAreNotTheFaultOfABatch(t *testing.T) {
	t.Parallel()
	slow := func(ctx context.Context, input, _ []byte) ([]byte, error) {
		time.Sleep(time.Second)
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%w: %w", connector.ErrEngineUnavailable, context.Cause(ctx))
		}
		return input, nil
	}
	file := loadWithCompiler(t, `
sources:
  http: {type: http, queue: q, splitPath: "$[*]", transform: $}
  kafka: {type: kafka, queue: q, topics: [t], groupId: g, bootstrapServers: "127.0.0.1:1",
          splitPath: "$[*]", transform: $}`,
		func(string, connector.Limits) (connector.Program, error) { return slow, nil })
	batch := host.Sample{
		ID: "k", Headers: map[string]string{"X-Message-Id": "k"}, Body: []byte("[" + strings.Repeat("1,", 39) + "1]"),
	}

	synctest.Test(t, func(t *testing.T) {
		_, err := host.PreviewSample(t.Context(), file, "source", "http", batch)
		require.ErrorIs(t, err, connector.ErrEngineUnavailable)
		require.ErrorContains(t, err, "smaller batches")

		preview, err := host.PreviewSample(t.Context(), file, "source", "kafka", batch)
		require.NoError(t, err)
		require.Len(t, preview.Results, 40)
		require.Equal(t, host.OutcomeStored, preview.Results[39].Outcome)
	})
}
