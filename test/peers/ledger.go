package main

import (
	"sync"
	"sync/atomic"
	"time"
)

// ledger knows what was published and consumed.
type ledger struct {
	published, consumed atomic.Int64
	// numbers is how many have been given to messages. Those of a key rise in the order of publishing, because one producer owns it.
	numbers atomic.Int64

	mu   sync.Mutex // guards what follows
	seen []bool
	// last is the highest number consumed of each key.
	last []int64
	// foreign counts payloads that nobody here has published.
	doubled, disordered, foreign int64
	// timing says that the measurement lasts: only then the spans of calls and messages are kept.
	timing            bool
	publish, delivery []time.Duration
}

func (l *ledger) time(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timing = on
}

func (l *ledger) publishedIn(span time.Duration, messages int) {
	l.published.Add(int64(messages))
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timing {
		l.publish = append(l.publish, span)
	}
}

func (l *ledger) consume(payloads [][]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	fresh := int64(0)
	for _, payload := range payloads {
		s, err := readStamp(payload)
		if err != nil || s.key >= len(l.last) {
			l.foreign++
			continue
		}
		for int64(len(l.seen)) <= s.number {
			l.seen = append(l.seen, make([]bool, 1<<16)...)
		}
		if l.seen[s.number] {
			l.doubled++
			continue
		}
		l.seen[s.number] = true
		fresh++
		if l.timing {
			l.delivery = append(l.delivery, now.Sub(s.published))
		}
		if s.number < l.last[s.key] {
			l.disordered++
		}
		l.last[s.key] = max(l.last[s.key], s.number)
	}
	l.consumed.Add(fresh)
}
