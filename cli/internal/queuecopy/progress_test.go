package queuecopy

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProgressAgreesWithSetsOfSettledMessages(t *testing.T) {
	t.Parallel()
	const messages = 12
	random := rand.New(rand.NewPCG(1, 2))
	newProgress := func(end int64) (p progress, settled map[int64]bool) {
		p.next, settled = random.Int64N(end+1), map[int64]bool{}
		for offset := range p.next {
			settled[offset] = random.IntN(3) > 0
			if !settled[offset] {
				p.open = append(p.open, offset)
			}
		}
		return p, settled
	}

	for range 2000 {
		var c checkpoint
		var copied []int64 // source offsets by target offset
		for offset := range int64(messages) {
			if random.IntN(4) > 0 {
				c.add(offset)
				copied = append(copied, offset)
			}
		}
		source, settledAtSource := newProgress(messages)
		target, settledAtTarget := newProgress(int64(len(copied)))

		var missing []int64
		ahead := false
		for offset := range int64(len(copied)) {
			if settledAtSource[copied[offset]] && !settledAtTarget[offset] {
				missing = append(missing, offset)
			}
			ahead = ahead || settledAtTarget[offset] && !settledAtSource[copied[offset]]
		}

		translated := source.inTargetOffsets(&c)
		require.Equal(t, missing, slices.Collect(translated.settledBeyond(target)), "%v %v %v", source, target, copied)
		require.Equal(t, ahead, target.isAheadOf(translated), "%v %v %v", source, target, copied)
	}
}
