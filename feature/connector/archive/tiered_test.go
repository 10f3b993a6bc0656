package archive

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/connector"
	"waggle/internal/storage/objectread"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
)

func TestOnlyASeekMovesTheArchivePastAMissingObject(t *testing.T) {
	for isPlanned, beforeSeek := range map[bool][]int{false: {0, 1}, true: {}} {
		t.Run(fmt.Sprint("planned=", isPlanned), func(t *testing.T) {
			b, objects := newBundle(t), memstore.New()
			url := b.env.DB.Pool().Config().ConnString()
			var names []string
			for range 3 {
				b.push("p", 2)
				names = append(names, tiered.Move(t, url, objects, testQueue))
			}
			restart := func() {
				withStore := func(c *broker.Config) { c.Objects = tiered.NewReader(t, objects) }
				b.env = featuretest.Open(t, url, nil, withStore).Env
			}
			if isPlanned {
				restart()
				b.pass(b.archiver(func(context.Context, connector.Object) error { return errStore }))
			}

			require.NoError(t, objects.Delete(t.Context(), names[1]))
			restart()
			a := b.archiver(b.put)
			b.pass(a)
			b.pass(a)
			require.ErrorContains(t, b.problem, objectread.CodeDamaged)
			require.Equal(t, beforeSeek, b.archived())

			b.seek(4)
			b.pass(a)
			require.Equal(t, []int{0, 1, 4, 5}, b.archived())
		})
	}
}
