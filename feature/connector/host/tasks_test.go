package host

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/feature/connector"
)

// versions gives a host one version of a connector after another. Each uses all the time that withDrain allows.
type versions struct {
	host   *Host
	events chan string
	began  time.Time
}

func followVersions(ctx context.Context) *versions {
	v := &versions{host: &Host{}, events: make(chan string, 10), began: time.Now()}
	v.host.current.Store(v.host.newSet(nil))
	go v.host.follow(ctx, func(e *entry) []task { return e.everywhere })
	return v
}

// install removes the connector if version is empty.
func (v *versions) install(version string) {
	next := v.host.newSet(nil)
	if version != "" {
		next.add("d", "destination", "http", "q").everywhere = []task{func(ctx context.Context) {
			v.events <- fmt.Sprint(version, " starts at ", time.Since(v.began))
			draining, cancel := withDrain(ctx)
			defer cancel()
			<-draining.Done()
			v.events <- fmt.Sprint(version, " ends at ", time.Since(v.began))
		}}
	}

	close(v.host.current.Swap(next).replaced)
	synctest.Wait()
}

func TestVersionsOfAConnectorNeverOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := followVersions(t.Context())
		for _, version := range []string{"a", "b", "", "c"} {
			v.install(version)
		}

		require.Equal(t, "a starts at 0s", <-v.events)
		require.Equal(t, "a ends at 30s", <-v.events)
		require.Equal(t, "c starts at 30s", <-v.events)
	})
}

func TestAStoppingBrokerDoesNotWaitForADrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		v := followVersions(ctx)
		v.install("a")
		v.install("")

		time.Sleep(time.Second)
		stop()
		require.Equal(t, "a starts at 0s", <-v.events)
		require.Equal(t, "a ends at 1s", <-v.events)
	})
}

func fileOfDestinations(count int) *connector.File {
	file := &connector.File{Destinations: map[string]*connector.Destination{}, Digests: map[string]connector.Digest{}}
	for i := range count {
		file.Destinations[fmt.Sprint(i)] = &connector.Destination{Type: "http", Queue: "q"}
		file.Digests[fmt.Sprint("destinations.", i)] = connector.Digest{}
	}
	return file
}

func TestAReloadRestartsADestinationThatHoldsTwiceItsShareOfMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := NewSpoolOnly(fileOfDestinations(1), nil, zap.NewNop(), false)
		defer h.Close()

		changes, err := h.Reload(t.Context(), fileOfDestinations(2), func() error { return nil })
		require.NoError(t, err)
		require.Equal(t, Changes{Added: []string{"destinations.1"}}, changes)

		changes, err = h.Reload(t.Context(), fileOfDestinations(3), func() error { return nil })
		require.NoError(t, err)
		require.Equal(t, Changes{Added: []string{"destinations.2"}, Changed: []string{"destinations.0"}}, changes)
	})
}

func TestARemovedSourceIsKeptForItsSpoolForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := fileOfDestinations(1)
		file.Sources = map[string]*connector.Source{"s": {Type: "http", Queue: "q"}}
		h := NewSpoolOnly(file, nil, zap.NewNop(), false)
		removed := h.source("s")

		_, err := h.Reload(t.Context(), &connector.File{}, func() error { return nil })
		require.NoError(t, err)
		require.Nil(t, h.source("s"))

		time.Sleep(23 * time.Hour)
		require.Same(t, removed, h.spoolingSource(removed.tenant(), "s"))
		require.Nil(t, h.spoolingSource(uuid.New(), "s"))

		time.Sleep(2 * time.Hour)
		require.Nil(t, h.spoolingSource(removed.tenant(), "s"))
		require.Empty(t, h.former)
	})
}
