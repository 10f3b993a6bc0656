package testkit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A wait must not fail because one slow check has used up its time.
func TestPollsRunsOnceMoreAfterItsDuration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var runs []time.Duration
		for now := range Polls(5*time.Second, time.Second) {
			runs = append(runs, now.Sub(began))
			time.Sleep(10 * time.Second)
		}
		require.Equal(t, []time.Duration{0, 11 * time.Second}, runs)
	})
}
