package leader

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLingers(t *testing.T) {
	t.Parallel()
	const lease, hour = 15 * time.Second, time.Hour
	for name, test := range map[string]struct {
		silent       bool
		unseen, idle time.Duration
		beatsRarely  bool
		lingers      bool
	}{
		"only the mesh is silent":          {silent: true, unseen: second, idle: second},
		"only the database is silent":      {unseen: hour, idle: hour},
		"both are, just at the limit":      {silent: true, unseen: 3 * second, idle: 3 * second},
		"both are, beyond the limit":       {silent: true, unseen: 3*second + 1, idle: 3 * second, lingers: true},
		"a stamp from the future":          {silent: true, unseen: -hour, idle: hour},
		"the server works on a heartbeat":  {silent: true, unseen: hour},
		"a slow heartbeat has just ended":  {silent: true, unseen: hour, idle: 1500 * time.Millisecond},
		"none has followed a slow one":     {silent: true, unseen: hour, idle: 2 * second, lingers: true},
		"an earlier release, at its limit": {silent: true, unseen: 10 * second, idle: hour, beatsRarely: true},
		"an earlier release, beyond its limit": {
			silent: true, unseen: 10*second + 1, idle: hour, beatsRarely: true, lingers: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			holding := Holding{
				MeshIsSilent: test.silent, Unseen: test.unseen, Idle: test.idle, BeatsRarely: test.beatsRarely,
			}
			require.Equal(t, test.lingers, holding.Lingers(lease))
		})
	}
}
