package host

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
)

func TestDestinationsDivideTheirMemory(t *testing.T) {
	t.Parallel()
	for count, want := range map[int]int{1: 64 << 20, 8: 8 << 20, 100: 4 << 20} {
		config := &connector.Destination{Queue: "q"}
		file := &connector.File{Destinations: map[string]*connector.Destination{}}
		for i := range count {
			file.Destinations[fmt.Sprint(i)] = config
		}
		d := destination{entry: &entry{file: file}, config: config}

		total := 0
		for _, worker := range d.workerConfigs() {
			require.Positive(t, worker.MaxBytes)
			total += worker.MaxBytes
		}
		require.Equal(t, want, total, "%d destinations", count)
	}
}
