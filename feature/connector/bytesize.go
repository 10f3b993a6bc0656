package connector

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// maxByteSize is the largest size that can be written. Each key has a smaller limit of its own.
const maxByteSize = 1 << 40

// byteUnits are in descending order.
var byteUnits = []struct {
	suffix string
	bytes  int64
}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}

// ByteSize is a positive number of bytes, written as 26214400 or as 25MiB. It is zero if its key is absent.
type ByteSize int64

// UnmarshalText reads a whole number with an optional unit: KiB, MiB or GiB.
func (s *ByteSize) UnmarshalText(text []byte) error {
	digits, factor := string(text), int64(1)
	for _, unit := range byteUnits {
		if rest, found := strings.CutSuffix(digits, unit.suffix); found {
			digits, factor = strings.TrimSpace(rest), unit.bytes
			break
		}
	}

	number, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || number < 1 || number > maxByteSize/factor {
		return errors.New("must be a size such as 65536, 64KiB, 25MiB or 1GiB")
	}

	*s = ByteSize(number * factor)
	return nil
}

// String returns the size in the largest unit that divides it.
func (s ByteSize) String() string {
	for _, unit := range byteUnits {
		if s != 0 && int64(s)%unit.bytes == 0 {
			return fmt.Sprintf("%d %s", int64(s)/unit.bytes, unit.suffix)
		}
	}
	return fmt.Sprintf("%d bytes", int64(s))
}
