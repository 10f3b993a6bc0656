package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTheLedgerWaitsWhileConsumersMakeProgress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var l ledger
		l.published.Store(5)
		go func() {
			for range 4 { // the fifth message is lost
				time.Sleep(patience/2 + time.Millisecond)
				l.consumed.Add(1)
			}
		}()

		start := time.Now()
		l.awaitBacklog(t.Context(), nil)
		if waited := time.Since(start).Round(time.Second); waited != 3*patience {
			t.Errorf("gave up after %v and %d messages", waited, l.consumed.Load())
		}
	})
}
