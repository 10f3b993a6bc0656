package queuecopy_test

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit/removal"
	"waggle/pg/pgtest"
)

// Every other message survives, so the checkpoint has more runs than one key-value pair can hold.
func TestCopyOfACompactedQueue(t *testing.T) {
	t.Parallel()
	const messages, longRun, position = 6000, 1_000_000_000, 4001
	from, to := pgtest.New(t, pgtest.Finalized()), pgtest.New(t, pgtest.Finalized())

	// Each step opens new engines, because the old ones have cached the segments as they were pushed.
	open := func() pair { return pair{t, openEngineOn(t, from), openEngineOn(t, to), "q"} }
	p := open()
	p.configure(p.source, "compaction", true)
	p.pushNumbers(p.source, "p", 0, messages, strconv.Itoa)
	log := removal.Open(t, from.URL, "q", "p")
	log.AppendRun(longRun)
	p.pushNumbers(p.source, "p", messages, messages+3, strconv.Itoa)
	log.Remove(func(offset int64) bool { return offset%2 == 1 || offset > longRun+messages })

	seek := client.SeekRequest{Group: "q", Queue: "q", Partition: "p", Offset: new(int64(position))}
	_, err := p.source.Client().Seek(t.Context(), seek)
	require.NoError(t, err)

	p = open()
	report := p.complete(p.newCopy())
	require.EqualValues(t, messages/2+1, report.Copied)
	require.Equal(t, report.Copied, report.Verified)
	require.Zero(t, report.Expired, "removed messages have not expired")
	require.Zero(t, report.Behind, "nor are those at the end of the log new")
	require.Equal(t, strconv.Itoa(position+1), p.consume(p.target))

	target, err := p.target.Client().Queue(t.Context(), "q")
	require.NoError(t, err)
	require.Equal(t, true, target.Options["compaction"])

	// Each side compacts on its own schedule.
	log.Remove(func(offset int64) bool { return offset == 0 })
	removal.Open(t, to.URL, "q", "p").Remove(func(offset int64) bool { return offset == 7 || offset == messages/2 })
	p.pushNumbers(p.source, "p", messages+3, messages+4, strconv.Itoa)

	p = open()
	report = p.complete(p.newCopy())
	require.EqualValues(t, 1, report.Copied)
	require.EqualValues(t, messages/2+2-3, report.Verified)
	require.Zero(t, report.Expired+report.Behind)
}

func TestATargetThatCannotCompactIsRefused(t *testing.T) {
	t.Parallel()
	p := pair{t, openEngine(t), openEngine(t), "q"}
	p.configure(p.source, "compaction", true)

	q := p.copyThrough(func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/configure") {
			return false
		}
		_, _ = io.WriteString(w, `{"configured":true,"ignored":["compaction"]}`) // as 0.3.0 does
		return true
	})
	require.ErrorContains(t, q.Pass(t.Context()), "the target cannot compact")
}
