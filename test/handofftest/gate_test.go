package handofftest_test

import (
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// pollGate holds a broker's database polls in its proxy, and lets all other statements pass. A slow test therefore
// cannot give the broker more polls than it means to.
type pollGate struct {
	// first and last begin the statements with which a poll starts and ends.
	first, last string
	opened      chan struct{}
	testEnded   <-chan struct{}
	// These are set in order: a poll is held, the gate opens, a new poll starts, and it reaches its last statement.
	holding, isOpen, admitted, spent atomic.Bool
}

// holdPolls returns once a poll is held. That poll has already taken its snapshot, so it misses later pushes. allowOne
// releases it, and lets one new poll complete.
func holdPolls(t *testing.T, proxy *pgtest.Proxy) (allowOne func()) {
	g := &pollGate{
		first:     firstLine(t, "pg/sql/consume/recheck.sql"),
		last:      firstLine(t, "broker/internal/delivery/store/poll_groups.sql"),
		opened:    make(chan struct{}),
		testEnded: t.Context().Done(),
	}
	proxy.Tap(g.inspect)

	testkit.Eventually(t, "a poll is held", g.holding.Load)
	return g.open
}

func (g *pollGate) inspect(sent pgtest.Sent) {
	switch {
	case strings.HasPrefix(sent.SQL, g.first):
		g.admit()
	case strings.HasPrefix(sent.SQL, g.last):
		g.spent.Store(g.admitted.Load())
	}
}

func (g *pollGate) admit() {
	switch {
	case g.spent.Load():
		<-g.testEnded
	case g.isOpen.Load():
		g.admitted.Store(true)
	default:
		g.holding.Store(true)
		select {
		case <-g.opened:
		case <-g.testEnded:
		}
	}
}

func (g *pollGate) open() {
	g.isOpen.Store(true)
	close(g.opened)
}

func firstLine(t *testing.T, file string) string {
	text, err := os.ReadFile(testkit.Path(t, file))
	require.NoError(t, err)

	line, _, _ := strings.Cut(string(text), "\n")
	return line
}
