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
