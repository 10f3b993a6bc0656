package doctor

// These repeat the limits of package broker, which this package does not import.
const (
	readAheadLimit   = 125_000
	openMessageLimit = 150_000
)

// manyOpen is the number of open messages from which a group is reported.
const manyOpen = readAheadLimit * 8 / 10

// openMessages finds groups with key or message delivery that are at or near the limit on open messages.
func openMessages(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}

	var out []Finding
	for _, g := range f.Database.Crowded {
		state := "it is approaching the limits"
		switch {
		case g.Open >= openMessageLimit:
			state = "it reads no further messages"
		case g.Open >= readAheadLimit:
			state = "it does not read past a busy key"
		}

		out = append(out, found("open-message-limit",
			"group %s of queue %s%s has %d open messages: %s "+
				"(reading past a busy key stops at %d, and all reading at %d)",
			g.Group, g.Queue, tenant(g.Tenant), g.Open, state, readAheadLimit, openMessageLimit))
	}
	return out
}
