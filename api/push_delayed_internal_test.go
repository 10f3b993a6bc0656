package api

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/api/jsonwire"
)

func TestDelayedItemsKeepTheirPlacesInAPush(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var items []string
		var all, indexes []int
		var delays []time.Duration
		for i := range random.IntN(8) {
			field := `"delayMs":null`
			if millis := random.IntN(2000) - 1000; random.IntN(2) == 0 {
				field = fmt.Sprintf(`"delayMs":%d`, millis)
				indexes = append(indexes, i)
				delays = append(delays, time.Duration(millis)*time.Millisecond)
			}
			all = append(all, i)
			items = append(items, fmt.Sprintf(`{%s,"queue":"q","payload":%d}`, field, i))
		}

		d := takePushDecoder()
		const replaced = `{"items":[{"queue":"q","payload":0,"delayMs":1}],"items":[`
		_, err := d.decode([]byte(replaced + strings.Join(items, ",") + "]}"))
		require.NoError(t, err)
		require.Equal(t, indexes, d.delayed.indexes)
		for k, push := range d.delayed.pushes {
			require.Equal(t, delays[k], push.Delay)
			require.Equal(t, fmt.Sprint(indexes[k]), string(push.Item.Payload))
		}
		d.release()

		require.Equal(t, fmt.Sprint(all), fmt.Sprint(interleave(without(all, indexes), indexes, indexes)))
	}
}

func FuzzDeliveryTime(f *testing.F) {
	f.Add(`1500.5`, `null`)
	f.Add(`-1e300`, `null`)
	f.Add(`null`, `"0001-01-01T00:00:00Z"`)
	f.Add(`null`, `"2020-01-01T00:00:00+02:00"`)
	f.Fuzz(func(t *testing.T, delayMs, deliverAt string) {
		if jsonwire.Check([]byte(delayMs)) != nil || jsonwire.Check([]byte(deliverAt)) != nil {
			return
		}
		delay, at, err := readDeliveryTime([]byte(delayMs), []byte(deliverAt))
		if err == nil {
			require.LessOrEqual(t, delay.Abs(), timerHorizon)
			require.LessOrEqual(t, time.Until(at), timerHorizon+time.Millisecond)
		}
	})
}
