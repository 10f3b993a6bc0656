package cli

import (
	"reflect"
	"time"

	"waggle/cli/internal/value"

	"github.com/alecthomas/kong"
)

// readDuration reads the durations of flags and arguments.
var readDuration = value.Duration

// durationFlags makes every time.Duration flag use readDuration.
func durationFlags() kong.Option {
	return kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(func(c *kong.DecodeContext, target reflect.Value) error {
		var text string
		if err := c.Scan.PopValueInto("duration", &text); err != nil {
			return err
		}
		d, err := readDuration(text)
		if err == nil {
			target.SetInt(int64(d))
		}
		return err
	}))
}
