package step

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/stepinfo"
)

// turnFiller is a signal's value of which a turn copies only one.
var turnFiller = `"` + strings.Repeat("x", wakeBytes/2) + `"`

func namedWait(name, signal string) Request {
	return Request{Name: name, Kind: stepinfo.KindSignal, Signal: signal, Timeout: time.Hour}
}

func TestASignalEndsAllWaitsOfAJobInWhichATurnEnds(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, signalWait("paid"))
	f.await(j, namedWait("reminded", "paid"))

	f.send("paid", turnFiller)
	f.follow()
	require.ElementsMatch(t, []string{"paid", "reminded"}, f.outcomes(j))
}

func TestASignalThatIsCorrectedBetweenItsTurnsReachesEveryWait(t *testing.T) {
	f := newFixture(t)
	for range 3 {
		f.await(f.start("1"), signalWait("paid"))
	}
	f.send("paid", turnFiller)
	takeTurn(t, f.signalLanes)
	first := f.pop("1")
	takeTurn(t, f.signalLanes)

	f.must(f.Forget(t.Context(), f.tenant, "shop", "paid"))
	f.await(first, namedWait("corrected", "paid"))
	f.send("paid", "1")
	f.follow()
	f.age("1 minute")
	f.lead()
	require.Zero(t, f.count("replay where due_at = 'infinity'"))
	require.Zero(t, f.count("signal where pending"))
}
