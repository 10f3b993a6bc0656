package api

import "waggle/api/internal/web"

import "waggle/broker"

// ignoredSubscription describes a start position that a fallback would replace, or returns nil.
func ignoredSubscription(mode, from string) *web.IgnoredError {
	switch keyword(mode) {
	case "", "new", "new-only", "all", "earliest", "from_beginning":
	default:
		return web.InvalidValue("subscriptionMode", mode, "all or new")
	}

	if from == "" || keyword(from) == "now" {
		return nil
	}
	if _, err := broker.ParseTimestamp(from); err != nil {
		return web.InvalidValue("subscriptionFrom", from, "now or an ISO 8601 time")
	}
	return nil
}
