package joblist

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
)

// endOfTime is later than any job, in Unix microseconds.
var endOfTime = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC).UnixMicro()

// position orders jobs. A message has a partition and an offset, and a timer has its message ID instead. In the first
// phase, a suspended job has its row ID as the offset, so it follows the timers of its time.
type position struct {
	// at is in Unix microseconds: the due time in the first phase, and otherwise the creation time.
	at                int64
	partition, offset int64
	timer             uuid.UUID
}

func (p *position) compare(other *position) int {
	switch {
	case p.at != other.at:
		return cmp.Compare(p.at, other.at)
	case p.partition != other.partition:
		return cmp.Compare(p.partition, other.partition)
	case p.offset != other.offset:
		return cmp.Compare(p.offset, other.offset)
	}
	return bytes.Compare(p.timer[:], other.timer[:])
}

func (p *position) time() time.Time { return time.UnixMicro(p.at).UTC() }

// cursor is how far a list has come. The zero value is its start.
type cursor struct {
	// pastDelayed says that the first phase is over. Positions rise before that, and fall afterwards.
	pastDelayed bool
	// position is that of the last job that was examined.
	position
	// began is when the list read its first timers, in Unix microseconds. It is 0 if it has found none.
	began int64
}

// cursorFormat begins with the phase, 1 or 2.
const cursorFormat = "%d.%d.%d.%d.%d.%s"

var errCursor = errors.New("after must be the nextAfter value of the previous page")

func (c cursor) String() string {
	phase := 1
	if c.pastDelayed {
		phase = 2
	}
	return fmt.Sprintf(cursorFormat, phase, c.began, c.at, c.partition, c.offset, c.timer)
}

func parseCursor(text string) (c cursor, _ error) {
	if text == "" {
		return c, nil
	}

	var phase int
	var timer string
	_, err := fmt.Sscanf(text, cursorFormat, &phase, &c.began, &c.at, &c.partition, &c.offset, &timer)
	if err != nil {
		return cursor{}, errCursor
	}
	c.pastDelayed = phase == 2
	c.timer, _ = uuid.Parse(timer) // an invalid one does not give the same text again

	isInRange := min(c.began, c.at, c.partition, c.offset) >= 0 && max(c.began, c.at) <= endOfTime
	if !isInRange || c.String() != text {
		return cursor{}, errCursor
	}
	return c, nil
}
