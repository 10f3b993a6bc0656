package pop

import (
	"fmt"
	"strings"
	"time"

	"waggle/broker/internal/contract"
	"waggle/pg"
)

// StartOf returns where the group starts if this is its first pop.
func (svc *Service) StartOf(req *contract.PopRequest, pinned bool) pg.Start {
	if req.Group == contract.QueueMode {
		return pg.Start{Mode: pg.StartAll}
	}
	if from := req.SubscriptionFrom; from != "" {
		if strings.EqualFold(strings.TrimSpace(from), "now") {
			return pg.Start{Mode: pg.StartNew}
		}
		at, err := ParseTimestamp(from)
		switch {
		case err == nil:
			return pg.Start{Mode: pg.StartFrom, At: at}
		case pinned:
			return pg.Start{Mode: pg.StartAll}
		default:
			return pg.Start{Mode: pg.StartNew}
		}
	}
	mode := req.SubscriptionMode
	if mode == "" {
		mode = svc.subscriptionMode
	}
	switch strings.ToLower(strings.TrimSpace(mode)) {
	case "", "new", "new-only":
		return pg.Start{Mode: pg.StartNew}
	default:
		return pg.Start{Mode: pg.StartAll}
	}
}

// zoneSpellings normalizes a time zone. An unescaped plus sign in a query string arrives as a space.
var zoneSpellings = strings.NewReplacer(" UTC", "Z", " +", "+", " -", "-", "  ", "+", " ", "+")

// ParseTimestamp takes the ISO forms that clients send; a time without a zone is UTC.
func ParseTimestamp(text string) (time.Time, error) {
	clean := strings.ToUpper(strings.TrimSpace(text))
	if date := len(time.DateOnly); len(clean) > date && (clean[date] == ' ' || clean[date] == 'T') {
		clean = clean[:date] + "T" + zoneSpellings.Replace(clean[date+1:])
	}
	for _, clock := range []string{"T15:04:05", "T15:04", ""} { // time.Parse accepts a fraction after the seconds
		for _, zone := range []string{"Z07:00", "", "Z0700", "Z07"} {
			if at, err := time.Parse(time.DateOnly+clock+zone, clean); err == nil && (clock != "" || zone == "") {
				return at, nil
			}
		}
	}
	return time.Time{}, fmt.Errorf("invalid ISO 8601 time: %q", text)
}
