// Package share combines requests that nothing urgent waits for.
//
// While calls do not overlap, each leaves at once, so a caller that waits for its result before the next call is never
// delayed. Once they do overlap, one request leaves per interval, for as long as requests keep being shared.
package share

import (
	"sync"
	"time"
)

const (
	// interval is the longest delay of a call.
	interval = 30 * time.Millisecond
	// maxLone is how many requests in a row may have a single caller before the delays end.
	maxLone = 4
	// maxItems is the size from which a request takes no more.
	maxItems = 64
)

// Sender combines the items of concurrent calls that have the same key. The zero value is ready to use.
type Sender[Key comparable, Item, Result any] struct {
	mu    sync.Mutex // guards the lanes, and the items of their open requests
	lanes map[Key]*lane[Item, Result]
}

// lane is the state of one key. It is dropped when it has neither calls nor credit.
type lane[Item, Result any] struct {
	calls int
	// open is the request that takes more items, or nil.
	open *request[Item, Result]
	// credit is how many more requests are delayed, and sentAt is when the last one left.
	credit int
	sentAt time.Time
}

type request[Item, Result any] struct {
	items []Item

	// done is closed when the rest is set.
	done    chan struct{}
	results []Result
	err     error
}

// Send returns the results of the items, and whether they went with others. The first caller's send serves all. It must
// end by itself, and return an error or a result for each item.
func (s *Sender[Key, Item, Result]) Send(
	key Key, items []Item, send func([]Item) ([]Result, error),
) (results []Result, shared bool, err error) {
	s.mu.Lock()
	l := s.enter(key)
	defer s.leave(key, l)

	leads := l.open == nil || len(l.open.items) >= maxItems
	if leads {
		l.open = &request[Item, Result]{done: make(chan struct{})}
	}
	r := l.open
	first := len(r.items)
	r.items = append(r.items, items...)
	if leads {
		s.awaitTurn(l, r)
	}
	s.mu.Unlock()

	if leads {
		r.results, r.err = send(r.items)
		close(r.done)
	}
	<-r.done

	shared = len(r.items) > len(items)
	if r.err != nil {
		return nil, shared, r.err
	}
	return r.results[first : first+len(items)], shared, nil
}

// enter counts a call. It is called with mu held.
func (s *Sender[Key, Item, Result]) enter(key Key) *lane[Item, Result] {
	if s.lanes == nil {
		s.lanes = map[Key]*lane[Item, Result]{}
	}
	if s.lanes[key] == nil {
		s.lanes[key] = &lane[Item, Result]{}
	}

	l := s.lanes[key]
	l.calls++
	if l.calls > 1 {
		l.credit = maxLone
	}
	return l
}

func (s *Sender[Key, Item, Result]) leave(key Key, l *lane[Item, Result]) {
	s.mu.Lock()
	defer s.mu.Unlock()

	l.calls--
	if l.calls == 0 && l.credit == 0 {
		delete(s.lanes, key)
	}
}

// awaitTurn closes the request when it may leave. It is called with mu held, and releases it meanwhile.
func (s *Sender[Key, Item, Result]) awaitTurn(l *lane[Item, Result], r *request[Item, Result]) {
	if l.credit > 0 {
		l.credit--
		delay := interval - time.Since(l.sentAt)
		s.mu.Unlock()
		time.Sleep(delay)
		s.mu.Lock()
	}

	l.sentAt = time.Now()
	if l.open == r {
		l.open = nil
	}
}
