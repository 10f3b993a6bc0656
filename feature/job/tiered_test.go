package job

import (
	"testing"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
)

func TestStatusAndCancelNeedNoObjectStore(t *testing.T) {
	f := newFixture(t, withHistory)
	f.push("a.1", "a.2")
	jobs := f.pop("a.1")
	f.push("b.1")
	tiered.Move(t, f.plane.URL, memstore.New(), "q")

	peer := f.peer()
	peer.status("a.1", jobinfo.Leased)
	peer.status("b.1", jobinfo.Unread)
	peer.cancel("a.2", jobinfo.Cancelled)
	peer.cancel("b.1", jobinfo.Cancelled)
	peer.ack(jobs["a.1"])
	peer.status("a.1", jobinfo.Completed)
}
