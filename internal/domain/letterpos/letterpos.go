// Package letterpos encodes the position at which a scan of dead letters continues: a failure time and an ID.
package letterpos

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Format returns a position as text.
func Format(failedAt time.Time, id int64) string {
	return fmt.Sprintf("%d_%d", failedAt.UnixMicro(), id)
}

// Parse reverses Format. The time is nil for an empty text.
func Parse(text string) (failedAt *time.Time, id int64, valid bool) {
	if text == "" {
		return nil, 0, true
	}

	const timeBits = 58 // within the range of PostgreSQL's timestamps
	timeText, idText, _ := strings.Cut(text, "_")
	micros, timeErr := strconv.ParseUint(timeText, 10, timeBits)
	id, idErr := strconv.ParseInt(idText, 10, 64)
	if timeErr != nil || idErr != nil {
		return nil, 0, false
	}
	return new(time.UnixMicro(int64(micros))), id, true
}
