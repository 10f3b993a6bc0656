// Package wiretap records the round trips between brokers and PostgreSQL, so that tests can count them.
//
//	tap := wiretap.New(t, database.URL)
//	// Start a broker on tap.URL(), and warm it up.
//	tap.Take()
//	// Push a message.
//	require.Len(t, tap.Take().With("flush_append"), 1)
package wiretap

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"waggle/pg/pgtest"
)

// Trip names the statements of one round trip: by their .sql file, or else by their first words. It is empty if the
// trip only ends a pipeline, prepares a statement or logs in.
type Trip []string

// Trips are in the order in which they began.
type Trips []Trip

// Tap is a proxy that records what passes it. It is safe for concurrent use.
type Tap struct {
	*pgtest.Proxy
	names map[string]string

	mu    sync.Mutex // guards the rest
	trips []*Trip
	// current is the latest trip of each connection.
	current map[string]*Trip
	// links has the connection of each of trips.
	links []string
}

// New starts a tap in front of the server of a connection URL, and ends it with the test.
func New(t testing.TB, url string) *Tap {
	t.Helper()
	tap := &Tap{Proxy: pgtest.NewProxy(t, url), names: FileNames(t), current: map[string]*Trip{}}
	tap.Tap(tap.record)
	return tap
}

func (t *Tap) record(sent pgtest.Sent) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if sent.SQL == "" || t.current[sent.Link] == nil {
		t.current[sent.Link] = &Trip{}
		t.trips = append(t.trips, t.current[sent.Link])
		t.links = append(t.links, sent.Link)
	}
	if sent.SQL != "" {
		trip := t.current[sent.Link]
		*trip = append(*trip, t.nameOf(sent.SQL))
	}
}

func (t *Tap) nameOf(sql string) string {
	if name, found := t.names[firstLine(sql)]; found {
		return name
	}

	words := strings.Fields(sql)
	return strings.Join(words[:min(len(words), 3)], " ")
}

// Take returns the trips that have begun since the last call.
func (t *Tap) Take() Trips {
	t.mu.Lock()
	defer t.mu.Unlock()

	taken := make(Trips, len(t.trips))
	for i, trip := range t.trips {
		taken[i] = slices.Clone(*trip)
	}
	t.trips, t.links = nil, nil
	return taken
}

// OnLinksWith returns, since the last Take, all trips of the connections that have sent the statement.
func (t *Tap) OnLinksWith(name string) (trips Trips) {
	t.mu.Lock()
	defer t.mu.Unlock()

	selected := map[string]bool{}
	for i, trip := range t.trips {
		if slices.Contains(*trip, name) {
			selected[t.links[i]] = true
		}
	}
	for i, trip := range t.trips {
		if selected[t.links[i]] {
			trips = append(trips, slices.Clone(*trip))
		}
	}
	return trips
}

// Count returns how many trips since the last Take have the statement. Unlike Take, it cannot cut a trip in two.
func (t *Tap) Count(name string) (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, trip := range t.trips {
		if slices.Contains(*trip, name) {
			n++
		}
	}
	return n
}

// With returns the trips that have any of the statements.
func (trips Trips) With(names ...string) Trips {
	return slices.DeleteFunc(slices.Clone(trips), func(trip Trip) bool { return !trip.has(names) })
}

// Without returns the trips that have none of the statements.
func (trips Trips) Without(names ...string) Trips {
	return slices.DeleteFunc(slices.Clone(trips), func(trip Trip) bool { return trip.has(names) })
}

// timedVariants names alike the statements that a broker chooses between by how long its commits take.
var timedVariants = strings.NewReplacer(
	"flush_lock_wait", "flush_lock",
	"flush_append_alone", "flush_append_one",
)

// Shape joins the statements, for comparing trips. It is the same on a slow machine as on a fast one.
func (trip Trip) Shape() string {
	return timedVariants.Replace(strings.Join(trip, ", "))
}

func (trip Trip) has(names []string) bool {
	return slices.ContainsFunc(trip, func(name string) bool { return slices.Contains(names, name) })
}

// Statements counts the statements of all trips.
func (trips Trips) Statements() int {
	count := 0
	for _, trip := range trips {
		count += len(trip)
	}
	return count
}

// Summary has a line for each distinct trip with how often it was made, the most frequent first.
func (trips Trips) Summary() string {
	counts := map[string]int{}
	for _, trip := range trips {
		counts[strings.Join(trip, ", ")]++
	}

	texts := slices.Sorted(maps.Keys(counts))
	slices.SortStableFunc(texts, func(a, b string) int { return counts[b] - counts[a] })

	var summary strings.Builder
	for _, text := range texts {
		fmt.Fprintf(&summary, "%6d  [%s]\n", counts[text], text)
	}
	return summary.String()
}
