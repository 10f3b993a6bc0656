package host

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/connector"
)

// failingPops is a broker whose pops fail until repaired is closed.
type failingPops struct {
	client.Direct
	repaired chan struct{}
}

func (b failingPops) Pop(context.Context, client.PopRequest) (*client.PopAnswer, error) {
	select {
	case <-b.repaired:
		return nil, nil
	default:
		return nil, errors.New("no key")
	}
}

func TestADestinationThatCannotPopSaysSo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		plane := failingPops{repaired: make(chan struct{})}
		c, err := client.New(client.Config{Direct: plane})
		require.NoError(t, err)

		d := destination{entry: newEntry(), config: &connector.Destination{Type: "http", Queue: "q"}}
		d.file.Destinations = map[string]*connector.Destination{d.name: d.config}
		d.host.client = func(uuid.UUID) *client.Client { return c }
		plan := deliveryPlan{modes: map[string]broker.Delivery{}, awaitEnd: func(ctx context.Context) { <-ctx.Done() }}
		for _, config := range d.workerConfigs() {
			plan.modes[config.Queue] = broker.PerPartition
		}
		logger := slog.New(workerLog{d.newFailure()})
		go func() { _ = d.runWorkers(t.Context(), plan, logger) }()
		requireErrorFor(t, d.entry, "pop failed; retrying: no key", 2*errorTTL)

		close(plane.repaired)
		time.Sleep(workerErrorTTL)
		requireErrorFor(t, d.entry, "", time.Second)
	})
}
