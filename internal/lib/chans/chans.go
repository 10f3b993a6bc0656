// Package chans holds the channel operations that background loops share.
package chans

import (
	"iter"
	"time"
)

// Signal leaves a value in a buffered channel, unless one is there. It never blocks.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// IsClosed reports whether a channel that carries no values has been closed.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Ticks yields the time once per interval, until done is closed. A slow loop misses ticks.
func Ticks(done <-chan struct{}, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()

		for {
			select {
			case <-done:
				return
			case now := <-ticker.C:
				if !yield(now) {
					return
				}
			}
		}
	}
}
