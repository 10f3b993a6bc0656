package doctor

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// benchmark is what a message costs by a row of docs/reference/benchmarks.md: the column "commits", and the processor
// time of brokers and database together.
type benchmark struct {
	commits float64
	cpu     time.Duration
}

// published are the rows push1 and push100.
var published = [2]benchmark{{0.0095, 50 * time.Microsecond}, {0.0012, 5 * time.Microsecond}}

const (
	// A trip within a data centre takes less than a millisecond, and a commit on a disk for databases a few.
	farTrip    = 5 * time.Millisecond
	slowCommit = 10 * time.Millisecond
)

// speed judges the way to the database and its disk, and says what they let one expect.
func speed(f *Facts) []Finding {
	if f.Database == nil || f.Database.Speed == nil {
		return nil
	}
	s := f.Database.Speed
	var out []Finding
	if s.Trip > farTrip {
		out = append(out, found("far-database", "a round trip from this host to the database takes %s", milliseconds(s.Trip)))
	}
	if disk := s.Commit - s.Trip; disk > slowCommit {
		out = append(out, found("slow-commits", "a commit takes %s, including %s on the server", timeAndRate(s.Commit), milliseconds(disk)))
	}
	return append(out, expected(s.Commit))
}

// expected translates the time of a commit into messages.
func expected(commit time.Duration) Finding {
	return found("expected-throughput", "a commit takes %s: expect %s with single-message pushes and %s with batches of 100",
		timeAndRate(commit), published[0].bound(commit), published[1].bound(commit))
}

// bound is what binds first: the commits, or the processor.
func (b benchmark) bound(commit time.Duration) string {
	disk, core := 1/max(commit, time.Microsecond).Seconds()/b.commits, 1/b.cpu.Seconds()
	if disk < core {
		return "up to " + rounded(disk) + " messages/s"
	}
	return "about " + rounded(core) + " messages/s per CPU core"
}

// timeAndRate also says how many fit into a second, one after the other.
func timeAndRate(d time.Duration) string {
	return fmt.Sprintf("%s (%s per second)", milliseconds(d), rounded(1/max(d, time.Microsecond).Seconds()))
}

func milliseconds(d time.Duration) string {
	return fmt.Sprintf("%.1f ms", float64(d)/float64(time.Millisecond))
}

// rounded leaves out digits that mean nothing, and sets the thousands apart.
func rounded(n float64) string {
	unit := math.Pow(10, math.Floor(math.Log10(n))-1)
	text := strconv.Itoa(int(math.Round(math.Round(n/unit) * unit)))
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

func bytes(n int64) string {
	if n < 10<<20 {
		return fmt.Sprintf("%d kB", n>>10)
	}
	return fmt.Sprintf("%d MB", n>>20)
}
