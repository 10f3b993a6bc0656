package kafkaepoch

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhichServersContinueAHistory(t *testing.T) {
	t.Parallel()
	stored := Server{
		Identity:   Identity{System: "1", Timeline: "1", Statistics: "1", Start: "1"},
		Postmaster: "1",
	}
	restart := func(s *Server) { s.Start, s.Postmaster = "2", "2" }
	reset := func(s *Server) { s.Statistics = "2" }
	withoutWAL := func(s *Server) { s.Timeline, s.Start = "", "started" }

	for name, c := range map[string]struct {
		changes   []func(*Server)
		continues bool
	}{
		"clean restart":             {steps(restart), true},
		"statistics reset":          {steps(reset), true},
		"crash":                     {steps(restart, reset), false},
		"crash of one backend":      {steps(reset, func(s *Server) { s.Start = "2" }), false},
		"promotion":                 {steps(func(s *Server) { s.Timeline = "2" }), false},
		"dump on another server":    {steps(func(s *Server) { s.System = "2" }), false},
		"copy of the database":      {steps(func(s *Server) { s.Database = 2 }), false},
		"dump in the same database": {steps(func(s *Server) { s.Table = 2 }), false},
		"dump into the same tables": {steps(func(s *Server) { s.Writer = 2 }), false},
		"role without WAL":          {steps(withoutWAL), true},
		"restart without WAL":       {steps(restart, withoutWAL), false},
		"reset without WAL":         {steps(reset, withoutWAL), false},
	} {
		reached := stored
		for _, change := range c.changes {
			change(&reached)
		}
		assert.Equal(t, c.continues, reached.continues(stored), name)
		assert.Equal(t, c.continues, stored.continues(reached), "%s, reversed", name)
	}
}

func steps(changes ...func(*Server)) []func(*Server) { return changes }
