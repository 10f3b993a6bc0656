package step

import (
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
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

func TestWaitsEndHoweverManyBytesTheirJobHas(t *testing.T) {
	f := newFixture(t)
	fill := func() { f.exec("update waggle.stepped_job set bytes = " + strconv.Itoa(math.MaxInt32)) }
	f.run("1")
	f.ack(f.pop("1"), broker.AckCompleted, "")
	f.endFlows()
	j := f.start("2")
	f.store(j, signalWait("paid"))
	f.store(j, signalWait("late"))

	fill()
	f.follow()
	f.pop("0")

	fill()
	f.send("paid", "1")
	f.follow()

	fill()
	f.send("late", "1")
	f.exec("update waggle.signal set pending = false")
	require.Equal(t, stepinfo.Completed, f.store(j, signalWait("late")).State)

	_, err := f.Store(t.Context(), j.Holder, stepOf("more", "1"))
	require.ErrorIs(t, err, ErrLimit)
}
