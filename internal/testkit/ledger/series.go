package ledger

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// Series writes the numbers 0, 1, 2 and so on in any way, and records which writes were acknowledged. It attempts each
// number once, so a number that is stored twice is the broker's fault.
type Series struct {
	// Name identifies the series in reports.
	Name string
	// Ordered requires the numbers to arrive in increasing order.
	Ordered bool
	// Write stores one number, and reports whether that was acknowledged.
	Write func(ctx context.Context, number int) bool

	mu           sync.Mutex // guards what follows
	attempts     int
	acknowledged []int
}

// Run writes until the context ends.
func (s *Series) Run(ctx context.Context) {
	for number := 0; ctx.Err() == nil; number++ {
		acknowledged := s.Write(ctx, number)

		s.mu.Lock()
		s.attempts++
		if acknowledged {
			s.acknowledged = append(s.acknowledged, number)
		}
		s.mu.Unlock()
		time.Sleep(25 * time.Millisecond)
	}
}

// Acknowledged returns the number of acknowledged writes.
func (s *Series) Acknowledged() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.acknowledged)
}

// Check returns every guarantee that the numbers, in the order of their arrival, have broken.
func (s *Series) Check(arrived []int) (broken []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	report := func(number int, what string) { broken = append(broken, fmt.Sprintf("%s %d: %s", s.Name, number, what)) }

	seen := map[int]bool{}
	for i, number := range arrived {
		switch {
		case number >= s.attempts:
			report(number, "never written")
		case seen[number]:
			report(number, "stored twice")
		case s.Ordered && i > 0 && number < arrived[i-1]:
			report(number, "out of order")
		}
		seen[number] = true
	}

	for _, number := range s.acknowledged {
		if !seen[number] {
			report(number, "lost")
		}
	}
	return broken
}
